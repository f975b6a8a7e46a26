kahuna_library(kahuna_grpc DEPENDS kahuna_http kahuna_runtime ZLIB::ZLIB)
