add_executable(limit limit.cc)
target_include_directories(limit PRIVATE ${PROJECT_SOURCE_DIR})
target_link_libraries(limit PRIVATE kahuna_net kahuna_runtime Threads::Threads)
target_precompile_headers(limit REUSE_FROM kahuna_precompiled)
# That the measurement works; no figure is checked.
kahuna_command_test(limit COMMAND run ${PROJECT_BINARY_DIR} --rounds 1 --seconds 0.1 --keys 100 --no-redis --warm-limit 0
                    LABELS bench WAITS SLOW TARGETS kahuna limit COVERS bench/runner)
