set(deps kahuna_gateway kahuna_text kahuna_runtime)
