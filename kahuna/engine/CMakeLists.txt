# May include: runtime; RocksDB in rocks_* files only.
kahuna_library(kahuna_engine DEPENDS kahuna_runtime RocksDB::rocksdb-shared ALONE rocks_interpose.cc)
