# Backup files and the directories of stopped nodes. May include: node and below, net's loop.
kahuna_library(kahuna_backup SUBFOLDERS COLD s3 DEPENDS kahuna_node kahuna_partition kahuna_journal kahuna_engine kahuna_raft kahuna_net
               kahuna_runtime kahuna_schemas flatbuffers::flatbuffers fmt::fmt kahuna_access kahuna_text OpenSSL::Crypto EXPAT::EXPAT PkgConfig::libzstd ${CMAKE_DL_LIBS})
# libcurl is loaded at run time.
target_include_directories(kahuna_backup SYSTEM PRIVATE ${curl_INCLUDE_DIRS})
