# Sans-IO protocol codecs; work over any host. May include: runtime, schemas.
kahuna_library(kahuna_codec DEPENDS kahuna_runtime OpenSSL::SSL)
