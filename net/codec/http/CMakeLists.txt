kahuna_library(kahuna_http DEPENDS kahuna_runtime PkgConfig::nghttp2)
