# May include: std, Boost.Context (fiber.cc), isa-l and xxhash (hash.cc), OpenSSL (digest.cc).
kahuna_library(kahuna_runtime DEPENDS Boost::context OpenSSL::Crypto PUBLIC_DEPENDS ${ISAL_LIBRARY} ${XXHASH_LIBRARY}
               ALONE fiber.cc hash.cc)
