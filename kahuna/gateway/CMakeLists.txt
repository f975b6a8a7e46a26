# The frontends. docs/layering.txt says what each folder may include.
kahuna_library(kahuna_gateway SUBFOLDERS DEPENDS kahuna_grpc kahuna_http kahuna_text kahuna_keyspace kahuna_collections kahuna_access kahuna_accounts kahuna_placement kahuna_node kahuna_partition kahuna_journal kahuna_raft kahuna_engine kahuna_codec
               kahuna_runtime kahuna_schemas flatbuffers::flatbuffers PkgConfig::nghttp2 PkgConfig::lua kahuna_follow kahuna_rdb kahuna_backup kahuna_client kahuna_txn
               UNITS compat+rest+grpc etcd+codec+server+operators+native+backups+routes redis+protocol+commands+cluster+pubsub+sentinel+execution)

# The tables of grpc/descriptors.h, v1/schema.h and etcd/codec/shapes.h.
kahuna_protobuf(descriptors descriptors.cc kahuna/gateway/grpc/proto/*.proto)
kahuna_protobuf(v1_schema v1_schema.cc kahuna/gateway/grpc/proto/kahuna_v1.proto)
kahuna_protobuf(etcd_shapes etcd_shapes.cc schemas/etcd.proto)
foreach(table descriptors v1_schema etcd_shapes)
  target_sources(kahuna_gateway PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/${table}.cc)
endforeach()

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
