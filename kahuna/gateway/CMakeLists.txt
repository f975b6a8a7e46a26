# The frontends. docs/layering.txt says what each folder may include.
kahuna_library(kahuna_gateway SUBFOLDERS DEPENDS kahuna_grpc kahuna_http kahuna_text kahuna_keyspace kahuna_collections kahuna_access kahuna_placement kahuna_node kahuna_partition kahuna_journal kahuna_raft kahuna_engine kahuna_codec
               kahuna_runtime kahuna_schemas flatbuffers::flatbuffers PkgConfig::nghttp2 PkgConfig::lua ${LZF_LIBRARY} kahuna_backup kahuna_client kahuna_txn
               UNITS compat+rest+grpc etcd+codec+server+operators+native+backups+routes redis+protocol+commands+cluster+pubsub+execution)

# The gRPC services describe themselves to tools. v1/schema.h reads the same descriptors.
find_program(PROTOC protoc REQUIRED)
file(GLOB protos CONFIGURE_DEPENDS grpc/proto/*.proto)
set(descriptors ${CMAKE_CURRENT_BINARY_DIR}/grpc_descriptors)
add_custom_command(
  OUTPUT ${descriptors}.cc
  COMMAND ${PROTOC} --proto_path=${CMAKE_CURRENT_SOURCE_DIR}/grpc/proto --include_source_info --descriptor_set_out=${descriptors}.bin ${protos}
  COMMAND ${CMAKE_COMMAND} -D FROM=${descriptors}.bin -D TO=${descriptors}.cc -P grpc/embed.cmake
  WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}
  DEPENDS ${protos} grpc/embed.cmake VERBATIM)
target_sources(kahuna_gateway PRIVATE ${descriptors}.cc)

# The dashboard.
find_program(ESBUILD esbuild REQUIRED)
find_path(NODE_MODULES chart.js/package.json PATHS /usr/share/nodejs REQUIRED NO_CMAKE_FIND_ROOT_PATH)
set(page ${CMAKE_CURRENT_SOURCE_DIR}/operators/page)
set(page_files ${CMAKE_CURRENT_BINARY_DIR}/page_files.cc)
file(GLOB page_sources CONFIGURE_DEPENDS ${page}/*)
add_custom_command(
  OUTPUT ${page_files}
  COMMAND ${CMAKE_COMMAND} -E env NODE_PATH=${NODE_MODULES} ${ESBUILD} ${page}/page.ts ${page}/lookup.ts --bundle --minify --target=es2021
          --log-level=warning --outdir=${CMAKE_CURRENT_BINARY_DIR}
  COMMAND ${CMAKE_COMMAND} -D FROM=${page}/index.html,${page}/style.css,${CMAKE_CURRENT_BINARY_DIR}/page.js,${CMAKE_CURRENT_BINARY_DIR}/lookup.js
          -D TO=${page_files} -P ${CMAKE_CURRENT_SOURCE_DIR}/operators/embed.cmake
  DEPENDS ${page_sources} operators/embed.cmake VERBATIM)
target_sources(kahuna_gateway PRIVATE ${page_files})
