# Measures failovers of real servers: README.md. Runs its cluster as tests/cluster does.
add_executable(failover failover.cc steady_load.cc)
target_link_libraries(failover PRIVATE kahuna_test_cluster)
target_precompile_headers(failover REUSE_FROM kahuna_precompiled)
kahuna_compile_together(failover)
# Beside bin/, where it looks for the server.
set_target_properties(failover PROPERTIES OUTPUT_NAME failover_bench RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bench)
add_dependencies(failover kahuna)
# That it does its work; how long anything took is not judged.
kahuna_command_test(failover COMMAND $<TARGET_FILE:failover> --kills 1 --pauses 1 --moves 2 --idle 1 --busy --pause-ms 20
                    LABELS bench WAITS SLOW)
