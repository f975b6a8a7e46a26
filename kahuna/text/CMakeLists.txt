kahuna_library(kahuna_text DEPENDS kahuna_runtime fmt::fmt)
