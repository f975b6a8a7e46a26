set(deps kahuna_net kahuna_sim kahuna_codec kahuna_runtime)
set(suite WAITS)
