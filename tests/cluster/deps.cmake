# The sources that hold no tests are a library, which tests/released and bench/failover use too.
set(support ${sources})
list(FILTER support EXCLUDE REGEX "_test[.]cc$")
list(REMOVE_ITEM sources ${support})
add_library(kahuna_test_cluster STATIC ${support})
target_include_directories(kahuna_test_cluster PUBLIC ${PROJECT_SOURCE_DIR})
target_link_libraries(kahuna_test_cluster
  PUBLIC kahuna_sim kahuna_node kahuna_cli kahuna_client kahuna_net kahuna_engine kahuna_journal kahuna_partition
    kahuna_raft kahuna_codec kahuna_schemas kahuna_runtime flatbuffers::flatbuffers fmt::fmt Threads::Threads
  PRIVATE GTest::gtest rapidcheck rapidcheck_gtest)
target_precompile_headers(kahuna_test_cluster REUSE_FROM kahuna_precompiled_tests)
target_compile_options(kahuna_test_cluster PRIVATE ${KAHUNA_TEST_OPTIONS})
kahuna_compile_together(kahuna_test_cluster)

set(deps kahuna_test_cluster kahuna_script)
# The tests start the binary that lies beside them in the build tree, or the one KAHUNA_BINARY names.
cmake_language(DEFER CALL add_dependencies cluster_tests kahuna)
set_source_files_properties(${CMAKE_CURRENT_SOURCE_DIR}/cluster/locks_test.cc PROPERTIES
  COMPILE_DEFINITIONS KAHUNA_RECIPES="${PROJECT_SOURCE_DIR}/docs/guides/recipes.md")
set(suite WAITS SLOW SHARED PACKAGES iproute2 curl bsdutils COVERS kahuna/main kahuna/cli docs/guides/recipes.md tests/script/recorded.jsonl)
