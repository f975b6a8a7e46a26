add_executable(limit limit.cc)
target_include_directories(limit PRIVATE ${PROJECT_SOURCE_DIR})
target_link_libraries(limit PRIVATE kahuna_net kahuna_runtime Threads::Threads)
target_precompile_headers(limit REUSE_FROM kahuna_precompiled)
# That the measurement works; no figure is judged.
add_test(NAME limit COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run ${PROJECT_BINARY_DIR} --rounds 1 --seconds 0.1 --keys 100 --no-redis
  --warm-limit 0)
set_tests_properties(limit PROPERTIES LABELS cluster TIMEOUT 300)
# The runner of all benchmarks.
add_test(NAME bench_runner COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/../runner_test.py $<TARGET_FILE:kahuna>)
set_tests_properties(bench_runner PROPERTIES LABELS cluster TIMEOUT 600)
