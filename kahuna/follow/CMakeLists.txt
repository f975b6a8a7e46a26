# Follows a running Redis, and replays append-only files. README.md says what it may include.
kahuna_library(kahuna_follow DEPENDS kahuna_importer kahuna_rdb kahuna_collections kahuna_client kahuna_partition kahuna_text kahuna_codec
               kahuna_schemas kahuna_runtime flatbuffers::flatbuffers)
