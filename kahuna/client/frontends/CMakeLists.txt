# Clients of single keys in other protocols. May include: runtime, client, txn, text.
kahuna_library(kahuna_client_frontends DEPENDS kahuna_client kahuna_codec kahuna_text kahuna_txn kahuna_runtime PkgConfig::nghttp2)
