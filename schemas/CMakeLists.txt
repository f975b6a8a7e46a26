# Wire and disk shapes. Generated headers live in the build tree: #include "schemas/NAME_generated.h".
file(GLOB schemas CONFIGURE_DEPENDS *.fbs)
set(generated)
foreach(schema ${schemas})
  get_filename_component(name ${schema} NAME_WE)
  set(header ${CMAKE_CURRENT_BINARY_DIR}/include/schemas/${name}_generated.h)
  add_custom_command(
    OUTPUT ${header}
    COMMAND flatbuffers::flatc --cpp --cpp-std c++17 --scoped-enums --require-explicit-ids
            -o ${CMAKE_CURRENT_BINARY_DIR}/include/schemas ${schema}
    DEPENDS ${schema} kinds.fbs VERBATIM)
  list(APPEND generated ${header})
endforeach()
if(NOT KAHUNA_CLIENT_ONLY)
  file(MAKE_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/include/schemas)
  kahuna_protobuf(names include/schemas/protobuf_generated.h schemas/*.proto kahuna/gateway/grpc/proto/*.proto)
  list(APPEND generated ${CMAKE_CURRENT_BINARY_DIR}/include/schemas/protobuf_generated.h)
endif()
add_custom_target(kahuna_schemas_generated DEPENDS ${generated})
add_library(kahuna_schemas INTERFACE)
add_dependencies(kahuna_schemas kahuna_schemas_generated)
target_include_directories(kahuna_schemas SYSTEM INTERFACE $<BUILD_INTERFACE:${CMAKE_CURRENT_BINARY_DIR}/include>)
