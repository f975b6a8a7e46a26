add_executable(cost cluster.cc counted_engine.cc counted_host.cc counts.cc main.cc operations.cc redis_connection.cc)
target_include_directories(cost PRIVATE ${PROJECT_SOURCE_DIR})
target_link_libraries(cost PRIVATE ${KAHUNA_ALLOCATOR} kahuna_cli kahuna_sim kahuna_gateway kahuna_node kahuna_client
  kahuna_engine kahuna_partition kahuna_schemas kahuna_runtime)
target_link_options(cost PRIVATE -rdynamic)  # for the simulated RocksDB
target_precompile_headers(cost REUSE_FROM kahuna_precompiled)
# The counters need mimalloc, and link-time optimisation drops a memcpy that the program defines.
if(KAHUNA_ALLOCATOR AND NOT KAHUNA_PROFILE)
  target_sources(cost PRIVATE counted_memory.cc)
  set_source_files_properties(counted_memory.cc PROPERTIES COMPILE_OPTIONS -fno-builtin SKIP_PRECOMPILE_HEADERS ON)
endif()
# Not COLD: the linker takes the templates that this unit shares with the servers from here.
kahuna_compile_together(cost ALONE counted_memory.cc)

# toolchain.py reads this. The project's own flags are not in it, so a change of them is checked against the budgets.
string(TOUPPER "${CMAKE_BUILD_TYPE}" build_type)
file(GENERATE OUTPUT compiler.txt CONTENT "${CMAKE_CXX_COMPILER_ID} ${CMAKE_CXX_COMPILER_VERSION} ${CMAKE_SYSTEM_PROCESSOR}
${CMAKE_CXX_FLAGS} ${CMAKE_CXX_FLAGS_${build_type}} ${KAHUNA_SANITIZE} ${KAHUNA_PROFILE}\n")

kahuna_command_test(cost COMMAND run ${PROJECT_BINARY_DIR} LABELS cost TARGETS cost SECONDS 30)
kahuna_command_test(cost_budgets COMMAND budgets_test.py LABELS cost COVERS bench/cost)
