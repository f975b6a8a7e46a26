set(deps kahuna_test_cluster)
# The new program is the binary that lies beside the tests in the build tree, or the one KAHUNA_BINARY names.
cmake_language(DEFER CALL add_dependencies released_tests kahuna)
set(suite WAITS SLOW PACKAGES zstd iproute2 redis-tools etcd-client COVERS schemas kahuna/journal)
