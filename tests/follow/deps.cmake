set(deps kahuna_follow kahuna_runtime fmt::fmt)
