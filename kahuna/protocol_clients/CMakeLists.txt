# Clients of single keys in other protocols. May include: runtime, client, txn, text, net's codecs.
kahuna_library(kahuna_protocol_clients DEPENDS kahuna_client kahuna_codec kahuna_text kahuna_txn kahuna_runtime kahuna_grpc kahuna_http kahuna_schemas)
