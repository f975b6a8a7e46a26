# The production world. May include: runtime, schemas, the libraries it wraps.
add_subdirectory(codec)
kahuna_library(kahuna_net DEPENDS kahuna_runtime PkgConfig::uring Threads::Threads ALONE uring_poller.cc)
