# May include: the pure headers of runtime, raft's types, engine's contract, schemas.
kahuna_library(kahuna_partition DEPENDS kahuna_runtime kahuna_schemas flatbuffers::flatbuffers PUBLIC_DEPENDS kahuna_keyspace
               UNITS partition+commands)
file(GLOB commands CONFIGURE_DEPENDS commands/*.cc)
target_sources(kahuna_partition PRIVATE ${commands})
