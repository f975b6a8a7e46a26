# The command line's verbs. May include: runtime, schemas, net's codecs, client.
kahuna_library(kahuna_cli SUBFOLDERS DEPENDS kahuna_keyspace kahuna_collections kahuna_access kahuna_accounts kahuna_placement kahuna_console kahuna_runtime kahuna_codec kahuna_grpc kahuna_protocol_clients kahuna_client kahuna_script
  kahuna_schemas fmt::fmt PkgConfig::edit ZLIB::ZLIB kahuna_follow kahuna_importer kahuna_rdb kahuna_undo kahuna_backup kahuna_node kahuna_partition
  UNITS output+arguments+calls+server+bench verbs+shell+data+import COLD verbs+shell+data+import)
# CLI11 and toml++ throw and warn inside; each is used by one file.
set_source_files_properties(arguments/command_line.cc arguments/config.cc PROPERTIES COMPILE_OPTIONS "${KAHUNA_COLD_OPTIONS};-g0")

# Every build asks git for the commit. The file changes only when the answer does.
set(version_source ${CMAKE_CURRENT_BINARY_DIR}/version.cc)
if(RocksDB_IS_BUNDLED)  # deploy/rocksdb
  set(rocksdb "${RocksDB_VERSION} (bundled, optimised)")
else()
  set(rocksdb "${RocksDB_VERSION} (the system's library)")
endif()
add_custom_target(kahuna_version BYPRODUCTS ${version_source} COMMENT "Reading the commit" VERBATIM
  COMMAND ${CMAKE_COMMAND} -D VERSION=${PROJECT_VERSION} -D SOURCE=${PROJECT_SOURCE_DIR} -D OUT=${version_source}
          -D ROCKSDB=${rocksdb} -P ${PROJECT_SOURCE_DIR}/cmake/version.cmake)
add_dependencies(kahuna_cli kahuna_version)
target_sources(kahuna_cli PRIVATE ${version_source})
