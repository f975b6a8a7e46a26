# The command line's verbs. May include: runtime, schemas, net's codecs, client.
kahuna_library(kahuna_cli DEPENDS kahuna_keyspace kahuna_access kahuna_placement kahuna_console kahuna_runtime kahuna_codec kahuna_client_frontends kahuna_client kahuna_script
  kahuna_schemas fmt::fmt PkgConfig::edit kahuna_backup)
file(GLOB verbs CONFIGURE_DEPENDS verbs/*.cc shell/*.cc data/*.cc)
target_sources(kahuna_cli PRIVATE ${verbs})
# CLI11 and toml++ throw and warn inside; each is used by one file.
set_source_files_properties(parse.cc config.cc PROPERTIES COMPILE_OPTIONS "-O1;-g0")
set_property(SOURCE parse.cc APPEND PROPERTY COMPILE_DEFINITIONS KAHUNA_VERSION="${PROJECT_VERSION}")
