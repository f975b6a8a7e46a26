# The load generator for etcd.
add_executable(etcd_load etcd_load.cc etcd_connection.cc)
target_include_directories(etcd_load PRIVATE ${PROJECT_SOURCE_DIR})
target_link_libraries(etcd_load PRIVATE kahuna_client kahuna_grpc kahuna_http kahuna_runtime kahuna_schemas fmt::fmt)
