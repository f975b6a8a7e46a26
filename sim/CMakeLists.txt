# The simulated world and its checkers. docs/layering.txt orders the folders.
kahuna_library(kahuna_sim SUBFOLDERS DEPENDS kahuna_console kahuna_runtime kahuna_raft kahuna_journal kahuna_engine kahuna_partition
               kahuna_gateway kahuna_node kahuna_protocol_clients kahuna_client kahuna_codec kahuna_schemas fmt::fmt
               kahuna_access kahuna_accounts kahuna_follow kahuna_importer kahuna_rdb kahuna_undo kahuna_backup OpenSSL::Crypto
               ALONE libc_guard.cc authority.cc COLD scenarios+of_redis application+protocols+testing
               UNITS scenarios+of_redis world+faults+history+checkers workloads+models http+redis+model+move+etcd cluster+nodes+injectors+observers+endings+run+cli application+protocols+testing)
# Which probes there are, for --coverage.
set(probed runtime net kahuna sim)
set(probed_globs ${probed})
list(TRANSFORM probed_globs PREPEND ${PROJECT_SOURCE_DIR}/)
list(TRANSFORM probed_globs APPEND /*.cc)
file(GLOB_RECURSE probed_sources CONFIGURE_DEPENDS ${probed_globs})
set(probe_names ${CMAKE_CURRENT_BINARY_DIR}/probe_names.inc)
add_custom_command(OUTPUT ${probe_names}
  COMMAND ${CMAKE_COMMAND} -DSOURCE=${PROJECT_SOURCE_DIR} "-DDIRECTORIES=${probed}" -DOUT=${probe_names}
          -P ${PROJECT_SOURCE_DIR}/cmake/probe_names.cmake
  DEPENDS ${probed_sources} ${PROJECT_SOURCE_DIR}/cmake/probe_names.cmake VERBATIM)
target_sources(kahuna_sim PRIVATE ${probe_names})
set_source_files_properties(cli/coverage.cc PROPERTIES OBJECT_DEPENDS ${probe_names}
  COMPILE_OPTIONS "-I${PROJECT_BINARY_DIR};${KAHUNA_COLD_OPTIONS}")
