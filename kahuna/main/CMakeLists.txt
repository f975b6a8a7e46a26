# The binary. May include everything; the only place that picks a host.
file(GLOB sources CONFIGURE_DEPENDS *.cc)
if(sources)
  add_executable(kahuna ${sources})
  target_include_directories(kahuna PRIVATE ${PROJECT_SOURCE_DIR})
  target_link_libraries(kahuna PRIVATE ${KAHUNA_ALLOCATOR})
  if(KAHUNA_ALLOCATOR)
    set_source_files_properties(memory_use.cc PROPERTIES COMPILE_DEFINITIONS KAHUNA_USES_MIMALLOC SKIP_PRECOMPILE_HEADERS ON)
  endif()
  target_link_libraries(kahuna PRIVATE kahuna_cli kahuna_console kahuna_sim kahuna_gateway kahuna_node kahuna_client kahuna_net kahuna_engine
    kahuna_journal kahuna_partition kahuna_raft kahuna_access kahuna_schemas kahuna_codec kahuna_runtime fmt::fmt Threads::Threads)
  target_link_libraries(kahuna PRIVATE PkgConfig::systemd)
  # RocksDB's three hidden sources of threads and entropy are replaced by our own symbols (engine/).
  target_link_options(kahuna PRIVATE -rdynamic)
  target_precompile_headers(kahuna REUSE_FROM kahuna_precompiled)
  kahuna_compile_together(kahuna)
  set_target_properties(kahuna PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
endif()
