# Redis' RDB format. May include: collections, and the pure headers of runtime.
kahuna_library(kahuna_rdb DEPENDS kahuna_collections kahuna_runtime ${LZF_LIBRARY})
