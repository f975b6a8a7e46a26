# May include: the pure headers of runtime, and the names of partition/format/hidden_keys.h.
kahuna_library(kahuna_collections DEPENDS kahuna_partition kahuna_runtime)
