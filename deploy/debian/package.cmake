# The Debian packages kahuna and libkahuna-dev (`./dev package`). stamp.cmake adds version and maintainer.
set(debian ${CMAKE_CURRENT_LIST_DIR})
# A compiler that is newer than the system's brings its own libstdc++. The package and the archive then carry that one.
execute_process(COMMAND ${CMAKE_CXX_COMPILER} -print-file-name=libstdc++.so.6 OUTPUT_VARIABLE runtime
                OUTPUT_STRIP_TRAILING_WHITESPACE)
file(REAL_PATH ${runtime} runtime)
execute_process(COMMAND dpkg-query -S ${runtime} RESULT_VARIABLE has_no_package OUTPUT_QUIET ERROR_QUIET)
if(NOT has_no_package OR NOT EXISTS ${runtime})
  set(runtime "")
endif()
set(CPACK_KAHUNA_CXX_RUNTIME "${runtime}" CACHE INTERNAL "the compiler's libstdc++, unless a package owns it")

set(CPACK_GENERATOR DEB)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_COMPONENTS_ALL program library)
set(CPACK_PROJECT_CONFIG_FILE ${debian}/stamp.cmake)
set(CPACK_PRE_BUILD_SCRIPTS ${debian}/system_files.cmake)
set(CPACK_STRIP_FILES ON)
set(CPACK_VERBATIM_VARIABLES ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "distributed key/value store with locks and sequences")

set(CPACK_DEBIAN_PROGRAM_PACKAGE_NAME kahuna)
set(CPACK_DEBIAN_PROGRAM_PACKAGE_SECTION database)
set(CPACK_DEBIAN_PROGRAM_DESCRIPTION "Kahuna replicates every write with Raft, and every read is linearizable.
This package has the server, the command line and the simulator.")
set(CPACK_DEBIAN_PROGRAM_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PROGRAM_PACKAGE_DEPENDS "adduser, libcurl4t64 | libcurl4, ca-certificates")  # S3 loads libcurl at run time
set(CPACK_DEBIAN_PROGRAM_PACKAGE_CONTROL_EXTRA ${debian}/conffiles ${debian}/postinst ${debian}/prerm ${debian}/postrm)
set(CPACK_DEBIAN_PROGRAM_PACKAGE_CONTROL_STRICT_PERMISSION ON)

set(CPACK_DEBIAN_LIBRARY_PACKAGE_NAME libkahuna-dev)
set(CPACK_DEBIAN_LIBRARY_PACKAGE_SECTION libdevel)
set(CPACK_DEBIAN_LIBRARY_DESCRIPTION "This package has the C++ headers, static libraries and CMake files of Kahuna:
the client, an embeddable node, Raft, actors and the simulator.")
string(JOIN ", " CPACK_DEBIAN_LIBRARY_PACKAGE_DEPENDS libboost${Boost_VERSION_MAJOR}.${Boost_VERSION_MINOR}-dev
       libboost-context${Boost_VERSION_MAJOR}.${Boost_VERSION_MINOR}-dev librocksdb-dev
       libflatbuffers-dev flatbuffers-compiler libfmt-dev libssl-dev liburing-dev libnghttp2-dev libisal-dev
       libzstd-dev zlib1g-dev libexpat1-dev liblzf-dev libcrypt-dev liblua5.1-0-dev libxxhash-dev pkg-config)
include(CPack)
