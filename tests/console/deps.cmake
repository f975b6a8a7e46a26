set(deps kahuna_console kahuna_runtime fmt::fmt)
set(suite WAITS)
