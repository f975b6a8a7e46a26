# The C++ client. May include: runtime, schemas, net's codecs, partition/format/position.h, txn, script/text.h.
kahuna_library(kahuna_client DEPENDS kahuna_access kahuna_placement kahuna_txn kahuna_script kahuna_partition kahuna_runtime kahuna_codec kahuna_schemas flatbuffers::flatbuffers)
target_sources(kahuna_client PRIVATE ${CMAKE_CURRENT_SOURCE_DIR}/internal/plan_requests.cc
                                     ${CMAKE_CURRENT_SOURCE_DIR}/internal/dispatcher_credit.cc)
