# bench/NAME_bench.cc each becomes a program; what it may link is all of the product.
file(GLOB sources CONFIGURE_DEPENDS *_bench.cc)
foreach(source ${sources})
  get_filename_component(name ${source} NAME_WE)
  kahuna_bench(${name} SOURCES ${source} DEPENDS ${KAHUNA_ALLOCATOR} kahuna_sim kahuna_node kahuna_client kahuna_net kahuna_engine
    kahuna_journal kahuna_partition kahuna_raft kahuna_codec kahuna_schemas kahuna_runtime)
endforeach()
add_subdirectory(compare)
add_subdirectory(cost)
add_subdirectory(failover)
add_subdirectory(limit)
kahuna_command_test(bench_runner COMMAND runner_test.py $<TARGET_FILE:kahuna> LABELS bench WAITS SLOW COVERS tests/harness)
