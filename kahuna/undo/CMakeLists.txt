# Writes an earlier state back into a running cluster. May include: client, backup, and the stored formats.
kahuna_library(kahuna_undo DEPENDS kahuna_backup kahuna_client kahuna_importer kahuna_keyspace kahuna_partition kahuna_runtime kahuna_schemas
               flatbuffers::flatbuffers fmt::fmt)
