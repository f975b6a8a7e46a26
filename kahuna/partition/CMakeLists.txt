# May include: the pure headers of runtime, raft's types, engine's contract, schemas.
kahuna_library(kahuna_partition SUBFOLDERS DEPENDS kahuna_runtime kahuna_schemas flatbuffers::flatbuffers PUBLIC_DEPENDS kahuna_keyspace
               UNITS format+indexes+state+commands)
