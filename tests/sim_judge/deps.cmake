set(deps kahuna_sim kahuna_gateway kahuna_node kahuna_client kahuna_engine kahuna_journal kahuna_partition kahuna_raft
  kahuna_codec kahuna_schemas kahuna_runtime fmt::fmt)
# RocksDB must find our replacements of its hidden thread and entropy (kahuna/engine/rocks_interpose.h).
add_link_options(-rdynamic)
set(suite LABELS sim SLOW TIMEOUT 1800 COVERS sim tests/seeds.txt)
