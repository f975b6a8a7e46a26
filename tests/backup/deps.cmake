set(deps kahuna_undo kahuna_engine kahuna_backup kahuna_node kahuna_partition kahuna_text kahuna_runtime kahuna_schemas flatbuffers::flatbuffers fmt::fmt)
