set(deps kahuna_sim kahuna_codec kahuna_runtime RocksDB::rocksdb-shared)
set(suite LABELS sim)
