# Users, roles and secrets, as values. May include: runtime, schemas, OpenSSL (secrets.cc).
kahuna_library(kahuna_access DEPENDS kahuna_runtime kahuna_schemas flatbuffers::flatbuffers OpenSSL::Crypto)
