# Composition. May include: partition, raft, journal, engine, runtime, schemas, net's codecs.
kahuna_library(kahuna_node SUBFOLDERS DEPENDS kahuna_text kahuna_access kahuna_accounts kahuna_placement kahuna_runtime kahuna_raft kahuna_journal kahuna_engine kahuna_partition kahuna_txn kahuna_script
               kahuna_codec kahuna_schemas flatbuffers::flatbuffers
               UNITS node+migrations+api+clients+maintenance+cluster+transport+loops+peers+assembly replica+state+disk+ordering+expiry+events+ephemeral+turn auth+handlers+balancer+scrub transactions+lock_table+runner+scripting client+admission+routing+clock+operations)
# The start of a node calls the migrations, and they call its parts. So they share its library.
file(GLOB migrations CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/kahuna/migrations/*.cc)
target_sources(kahuna_node PRIVATE ${migrations})
