set(deps kahuna_net kahuna_runtime)
set(alone files_test.cc)  # it replaces a function of libc
set(suite WAITS)
