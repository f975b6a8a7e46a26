# May include: runtime, schemas, partition/format/position.h.
kahuna_library(kahuna_txn DEPENDS kahuna_runtime kahuna_partition kahuna_schemas flatbuffers::flatbuffers)
