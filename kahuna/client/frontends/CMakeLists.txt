# Clients of single keys in other protocols. May include: runtime, client, txn, console/encoding.h.
kahuna_library(kahuna_client_frontends DEPENDS kahuna_client kahuna_codec kahuna_console kahuna_txn kahuna_runtime PkgConfig::nghttp2)
