# Writes the keys of a file into a running cluster. May include: client, collections, rdb.
kahuna_library(kahuna_importer DEPENDS kahuna_rdb kahuna_collections kahuna_client kahuna_partition kahuna_text kahuna_runtime)
