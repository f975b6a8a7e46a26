# The production world. May include: runtime, schemas, the libraries it wraps.
add_subdirectory(codec)
if(NOT KAHUNA_CLIENT_ONLY)
  add_subdirectory(codec/http)
  add_subdirectory(codec/grpc)
endif()
kahuna_library(kahuna_net DEPENDS kahuna_runtime PkgConfig::uring Threads::Threads ALONE uring_poller.cc)
