# May include: the pure headers of runtime, schemas.
kahuna_library(kahuna_keyspace DEPENDS kahuna_runtime flatbuffers::flatbuffers PUBLIC_DEPENDS kahuna_schemas)
