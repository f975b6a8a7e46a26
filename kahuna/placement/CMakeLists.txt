# Pure planning. May include: the pure headers of runtime, and schemas.
kahuna_library(kahuna_placement DEPENDS kahuna_runtime kahuna_schemas flatbuffers::flatbuffers)
