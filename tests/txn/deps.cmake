set(deps kahuna_txn kahuna_partition kahuna_runtime kahuna_schemas flatbuffers::flatbuffers)
