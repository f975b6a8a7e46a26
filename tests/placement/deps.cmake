set(deps kahuna_placement kahuna_runtime)
