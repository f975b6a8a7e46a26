set(deps kahuna_collections kahuna_runtime)
