kahuna_library(kahuna_http DEPENDS kahuna_runtime kahuna_text PkgConfig::nghttp2)
