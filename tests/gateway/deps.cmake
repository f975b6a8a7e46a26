set(deps kahuna_protocol_clients kahuna_client kahuna_console kahuna_gateway kahuna_node kahuna_script kahuna_partition kahuna_txn kahuna_journal kahuna_raft kahuna_engine
  kahuna_codec kahuna_schemas kahuna_runtime flatbuffers::flatbuffers PkgConfig::nghttp2)
list(APPEND sources ${CMAKE_CURRENT_SOURCE_DIR}/client/memory_host.cc)
