# The targets that other projects link, with the same names after find_package and FetchContent (docs/guides/cpp-library.md).
include(GNUInstallDirs)

# kahuna_public(name libraries…) makes kahuna::name, and adds it to kahuna_public_targets.
function(kahuna_public name)
  set(target kahuna_public_${name})
  add_library(${target} INTERFACE)
  add_library(kahuna::${name} ALIAS ${target})
  set_target_properties(${target} PROPERTIES EXPORT_NAME ${name})
  target_link_libraries(${target} INTERFACE ${ARGN})
  target_compile_features(${target} INTERFACE cxx_std_23)
  # Folders such as net/ must stay out of the system's include directory.
  target_include_directories(${target} SYSTEM INTERFACE $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}>
                             $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}/kahuna>)
  set(kahuna_public_targets ${kahuna_public_targets} ${target} PARENT_SCOPE)
endfunction()

kahuna_public(runtime kahuna_net kahuna_codec kahuna_runtime)
kahuna_public(client kahuna_client kahuna_schemas kahuna::runtime)
kahuna_public(raft kahuna_journal kahuna_raft kahuna::runtime)
if(NOT KAHUNA_CLIENT_ONLY)
  kahuna_public(node kahuna_gateway kahuna_node kahuna::client)
  kahuna_public(sim kahuna_sim fmt::fmt kahuna::node)
  # The engine replaces symbols of RocksDB (kahuna/engine/rocks_interpose.h).
  target_link_options(kahuna_public_node INTERFACE -rdynamic)
endif()
