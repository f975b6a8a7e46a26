# Composition. May include: partition, raft, journal, engine, runtime, schemas, net's codecs.
kahuna_library(kahuna_node DEPENDS kahuna_access kahuna_runtime kahuna_raft kahuna_journal kahuna_engine kahuna_partition kahuna_txn kahuna_script
               kahuna_codec kahuna_schemas flatbuffers::flatbuffers)
file(GLOB gate CONFIGURE_DEPENDS gate/*.cc)
target_sources(kahuna_node PRIVATE ${gate})
