# One function per kind of target, so that every folder's CMakeLists.txt only names what it may use.

find_package(Boost 1.81 CONFIG REQUIRED COMPONENTS context)
find_package(FlatBuffers 2.0 CONFIG REQUIRED)
find_package(Threads REQUIRED)
find_package(OpenSSL REQUIRED COMPONENTS Crypto SSL)
find_package(PkgConfig REQUIRED)
pkg_check_modules(uring REQUIRED IMPORTED_TARGET liburing)
find_library(ISAL_LIBRARY isal REQUIRED)
find_library(XXHASH_LIBRARY xxhash REQUIRED)
if(NOT KAHUNA_CLIENT_ONLY)
  find_package(RocksDB CONFIG REQUIRED)
  find_package(fmt REQUIRED)
  find_package(ZLIB REQUIRED)
  find_package(EXPAT REQUIRED)
  find_program(PROTOC protoc REQUIRED)
  find_program(KAHUNA_PYTHON python3 REQUIRED)
  pkg_check_modules(curl REQUIRED libcurl>=7.85)
  pkg_check_modules(libzstd REQUIRED IMPORTED_TARGET libzstd)
  pkg_check_modules(edit REQUIRED IMPORTED_TARGET libedit)
  pkg_check_modules(lua REQUIRED IMPORTED_TARGET lua5.1-c++=5.1.5)  # redis/lua/cost.cc reads its private structures
  find_library(LZF_LIBRARY lzf REQUIRED)
  pkg_check_modules(nghttp2 REQUIRED IMPORTED_TARGET libnghttp2)
  pkg_check_modules(systemd REQUIRED IMPORTED_TARGET libsystemd)
endif()
if(PROJECT_IS_TOP_LEVEL)
  # The allocator of our own programs. Sanitizers bring theirs.
  if(NOT KAHUNA_SANITIZE)
    find_library(KAHUNA_ALLOCATOR mimalloc REQUIRED)
    # Debian 13 has mimalloc 3.0.1, which returns overlapping blocks. No later one is tested.
    include(CheckSourceCompiles)
    unset(KAHUNA_HAS_MIMALLOC_2 CACHE)  # an upgrade of the system changes the answer
    check_source_compiles(CXX "#include <mimalloc.h>
      int main() { static_assert(MI_MALLOC_VERSION < 300); }" KAHUNA_HAS_MIMALLOC_2)
    if(NOT KAHUNA_HAS_MIMALLOC_2)
      set(KAHUNA_ALLOCATOR "")
    endif()
  endif()
  find_package(GTest REQUIRED)
  find_package(rapidcheck CONFIG REQUIRED)
  find_package(benchmark REQUIRED)
endif()

find_program(CCACHE ccache)
if(CCACHE AND NOT CMAKE_CXX_COMPILER_LAUNCHER)
  # Without this sloppiness ccache does not serve what was compiled with a precompiled header.
  # In depend mode it does not run the preprocessor a second time.
  set(CMAKE_CXX_COMPILER_LAUNCHER ${CMAKE_COMMAND} -E env CCACHE_SLOPPINESS=pch_defines,time_macros CCACHE_DEPEND=1 ${CCACHE})
  set(CMAKE_C_COMPILER_LAUNCHER ${CCACHE})
endif()
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  find_program(MOLD mold)
  if(MOLD AND NOT CMAKE_CROSSCOMPILING)
    add_link_options(-fuse-ld=mold)
  endif()
elseif(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  find_program(LLD NAMES ld.lld-19 ld.lld)
  if(LLD)
    add_link_options(--ld-path=${LLD})
  endif()
endif()

add_compile_options(-Wall -Wextra -Wno-missing-field-initializers -fno-omit-frame-pointer -ffp-contract=off)
# Both processors compute CRC32C by an instruction. `char` is signed on both, so that they compute the same results.
if(CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
  add_compile_options(-msse4.2)
elseif(CMAKE_SYSTEM_PROCESSOR STREQUAL "aarch64")
  add_compile_options(-march=armv8-a+crc -fsigned-char)
else()
  message(FATAL_ERROR "Kahuna runs on Linux on x86-64 and aarch64, and this processor is ${CMAKE_SYSTEM_PROCESSOR}")
endif()
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # g++ 12 reports false positives of these three in optimised std::string and std::expected code.
  add_compile_options(-Wno-restrict -Wno-maybe-uninitialized -Wno-array-bounds -Wno-dangling-pointer
                      -Wno-stringop-overflow -Wno-stringop-overread)
  # Sources that are compiled together are included files, where g++ warns of members of local types.
  add_compile_options($<$<COMPILE_LANGUAGE:CXX>:-Wno-subobject-linkage>)
  # g++ collects its own garbage only above 1 GB, which saves it some 8 % of its time.
  add_compile_options(--param=ggc-min-heapsize=1000000)
endif()
if(KAHUNA_SANITIZE)
  string(REPLACE ";" "," sanitizers "${KAHUNA_SANITIZE}")
  add_compile_options(-fsanitize=${sanitizers} -fno-sanitize-recover=all)
  add_link_options(-fsanitize=${sanitizers})
endif()
if(KAHUNA_FUZZ)
  add_compile_options(-fsanitize=fuzzer-no-link)  # libFuzzer looks for inputs that reach new code of the product
endif()
if(KAHUNA_PROFILE STREQUAL "generate")
  add_compile_options(-fprofile-generate)
  add_link_options(-fprofile-generate)
elseif(KAHUNA_PROFILE STREQUAL "lines")
  # Counters in the libraries' headers would only cost time. A function that is inlined early into them would lose its own.
  add_compile_options(--coverage -fprofile-update=single -fprofile-filter-files=/kahuna/ -fno-early-inlining)
  add_link_options(--coverage -Wl,--undefined=__gcov_dump)
elseif(KAHUNA_PROFILE STREQUAL "use")
  # Threads update the counters without locks. Code that the training has not reached is optimised as usual.
  set(profile_options -fprofile-use -fprofile-correction -fprofile-partial-training -Wno-missing-profile -flto=auto)
  add_compile_options(${profile_options})
  add_link_options(${profile_options} -Wno-stringop-overflow)
endif()

# The standard library is most of what a source file includes, so it is compiled once: for the product
# (kahuna_precompiled), and with GoogleTest and RapidCheck for the tests (kahuna_precompiled_tests).
# No header of ours is in there: a change of one must not compile everything again.
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  add_compile_options($<$<COMPILE_LANGUAGE:CXX>:-fpch-preprocess>)  # for ccache
endif()
file(WRITE ${PROJECT_BINARY_DIR}/precompiled.cc "")
add_library(kahuna_precompiled OBJECT ${PROJECT_BINARY_DIR}/precompiled.cc)
target_precompile_headers(kahuna_precompiled PRIVATE ${PROJECT_SOURCE_DIR}/cmake/precompiled.h)
if(PROJECT_IS_TOP_LEVEL)
  add_library(kahuna_precompiled_tests OBJECT ${PROJECT_BINARY_DIR}/precompiled.cc)
  target_precompile_headers(kahuna_precompiled_tests PRIVATE ${PROJECT_SOURCE_DIR}/cmake/precompiled_tests.h)
  target_link_libraries(kahuna_precompiled_tests PRIVATE GTest::gtest rapidcheck rapidcheck_gtest)
  # Tests spend their time in the product; optimising them takes the compiler longer than it saves. What
  # GoogleTest's macros expand to is warned of when they come precompiled.
  set(KAHUNA_TEST_OPTIONS -O0 -Wno-dangling-else)
  target_compile_options(kahuna_precompiled_tests PRIVATE ${KAHUNA_TEST_OPTIONS})
endif()

# For code in which programs spend little time. g++ 13 refuses the precompiled header unless two options are as with -O2.
set(KAHUNA_COLD_OPTIONS -O1)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_GREATER_EQUAL 13
   AND CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64" AND NOT CMAKE_BUILD_TYPE STREQUAL "Debug")
  list(APPEND KAHUNA_COLD_OPTIONS -munroll-only-small-loops -mvzeroupper)
endif()

# kahuna_compile_together(target [ALONE a.cc …] [UNITS a+b …] [COLD unit …] [SPLIT]): the compiler reads a folder as one
# unit, since their common headers and templates cost it more than they do. UNITS joins the folders a and b in one unit.
# Files of one unit need distinct names in their anonymous namespaces.
# COLD names the units that get KAHUNA_COLD_OPTIONS.
# SPLIT makes units of some eight files instead. The first word of a file's name picks its unit, so a new file seldom
# moves others.
function(kahuna_compile_together target)
  cmake_parse_arguments(ARG "SPLIT" "" "ALONE;UNITS;COLD" ${ARGN})
  set_target_properties(${target} PROPERTIES UNITY_BUILD ON UNITY_BUILD_MODE GROUP)
  get_target_property(sources ${target} SOURCES)
  foreach(source ${sources})
    cmake_path(ABSOLUTE_PATH source)
    cmake_path(GET source FILENAME file)
    cmake_path(GET source PARENT_PATH folder)
    cmake_path(IS_PREFIX PROJECT_BINARY_DIR ${source} generated)
    if(generated OR file IN_LIST ARG_ALONE)
      continue()
    endif()
    cmake_path(GET folder FILENAME unit)
    foreach(joined ${ARG_UNITS})
      if("+${joined}+" MATCHES "[+]${unit}[+]")
        string(REPLACE "+" "_" unit ${joined})
      endif()
    endforeach()
    if(ARG_SPLIT)
      file(GLOB neighbours ${folder}/*.cc)
      list(LENGTH neighbours count)
      set(parts 1)
      while(count GREATER 12)  # parts double, so a growing folder only parts files and never joins others
        math(EXPR count "${count} / 2")
        math(EXPR parts "${parts} * 2")
      endwhile()
      string(REGEX MATCH "^[a-z0-9]+" word ${file})
      string(MD5 hash ${word})
      string(SUBSTRING ${hash} 0 4 hash)
      math(EXPR part "0x${hash} % ${parts}")
      string(APPEND unit _${part})
    endif()
    set_source_files_properties(${source} PROPERTIES UNITY_GROUP ${unit})
  endforeach()
  foreach(unit ${ARG_COLD})
    string(REPLACE "+" "_" unit ${unit})
    set_source_files_properties(${CMAKE_CURRENT_BINARY_DIR}/CMakeFiles/${target}.dir/Unity/unity_${unit}_cxx.cxx
                                PROPERTIES COMPILE_OPTIONS "${KAHUNA_COLD_OPTIONS}")
  endforeach()
endfunction()

# kahuna_library(name [SUBFOLDERS] DEPENDS a b … [PUBLIC_DEPENDS c …]): a static library of every .cc in this folder.
function(kahuna_library name)
  cmake_parse_arguments(ARG "SUBFOLDERS" "" "DEPENDS;PUBLIC_DEPENDS;EXCLUDE;ALONE;UNITS;COLD" ${ARGN})
  file(GLOB sources CONFIGURE_DEPENDS *.cc)
  if(ARG_SUBFOLDERS)
    file(GLOB_RECURSE sources CONFIGURE_DEPENDS *.cc)
  endif()
  foreach(excluded ${ARG_EXCLUDE})
    list(REMOVE_ITEM sources ${CMAKE_CURRENT_SOURCE_DIR}/${excluded})
  endforeach()
  if(NOT sources)
    file(WRITE ${CMAKE_CURRENT_BINARY_DIR}/empty.cc "")
    set(sources ${CMAKE_CURRENT_BINARY_DIR}/empty.cc)
  endif()
  add_library(${name} STATIC ${sources})
  target_include_directories(${name} PRIVATE ${PROJECT_SOURCE_DIR})
  target_link_libraries(${name} PRIVATE ${ARG_DEPENDS} PUBLIC ${ARG_PUBLIC_DEPENDS})
  target_precompile_headers(${name} REUSE_FROM kahuna_precompiled)
  # At the end of the folder's CMakeLists.txt, which may add sources.
  cmake_language(EVAL CODE "cmake_language(DEFER CALL kahuna_compile_together ${name} ALONE ${ARG_ALONE} UNITS ${ARG_UNITS} COLD ${ARG_COLD})")
endfunction()

# kahuna_protobuf(kind output glob…): a rule that writes `output`, in this folder's build directory, from the .proto files
# that the globs match in the repository. protobuf_code.py lists the kinds.
function(kahuna_protobuf kind output)
  list(TRANSFORM ARGN PREPEND ${PROJECT_SOURCE_DIR}/ OUTPUT_VARIABLE globs)
  file(GLOB protos CONFIGURE_DEPENDS ${globs})
  set(script ${PROJECT_SOURCE_DIR}/cmake/protobuf_code.py)
  add_custom_command(OUTPUT ${CMAKE_CURRENT_BINARY_DIR}/${output} DEPENDS ${protos} ${script} VERBATIM
    COMMAND ${PROTOC} -I${PROJECT_SOURCE_DIR}/kahuna/gateway/grpc/proto -I${PROJECT_SOURCE_DIR}/schemas
            --include_source_info --descriptor_set_out=${kind}.bin ${protos}
    COMMAND ${KAHUNA_PYTHON} ${script} ${kind} ${kind}.bin ${output})
endfunction()

# kahuna_test(name SOURCES a.cc … DEPENDS lib … SUITE option…): one GoogleTest program. suites.cmake has the options.
function(kahuna_test name)
  cmake_parse_arguments(ARG "" "" "SOURCES;DEPENDS;ALONE;SUITE" ${ARGN})
  add_executable(${name} ${ARG_SOURCES})
  target_include_directories(${name} PRIVATE ${PROJECT_SOURCE_DIR})
  target_precompile_headers(${name} REUSE_FROM kahuna_precompiled_tests)
  target_compile_options(${name} PRIVATE ${KAHUNA_TEST_OPTIONS})
  kahuna_compile_together(${name} SPLIT ALONE ${ARG_ALONE})
  # Only where it is used, so that a compiler cache serves every checkout.
  foreach(source ${ARG_SOURCES})
    file(STRINGS ${source} uses REGEX KAHUNA_SOURCE_DIR LIMIT_COUNT 1)
    if(uses)
      set_source_files_properties(${source} PROPERTIES
        COMPILE_DEFINITIONS KAHUNA_SOURCE_DIR="${PROJECT_SOURCE_DIR}")
    endif()
  endforeach()
  target_link_libraries(${name} PRIVATE ${KAHUNA_ALLOCATOR} ${ARG_DEPENDS} GTest::gtest_main rapidcheck rapidcheck_gtest)
  # The linker keeps the first copy of each template and inline function. The product must get its own, not the tests' unoptimised one.
  list(FILTER ARG_DEPENDS INCLUDE REGEX "^kahuna_")
  list(REMOVE_ITEM ARG_DEPENDS kahuna_schemas)
  list(TRANSFORM ARG_DEPENDS REPLACE ".+" "$<TARGET_FILE:\\0>")
  target_link_options(${name} PRIVATE ${ARG_DEPENDS})
  kahuna_program_tests(${name} ${ARG_SUITE})
endfunction()

# kahuna_bench(name SOURCES a.cc … DEPENDS lib …): one Google Benchmark program.
function(kahuna_bench name)
  cmake_parse_arguments(ARG "" "" "SOURCES;DEPENDS" ${ARGN})
  add_executable(${name} ${ARG_SOURCES})
  target_include_directories(${name} PRIVATE ${PROJECT_SOURCE_DIR})
  target_link_libraries(${name} PRIVATE ${ARG_DEPENDS} benchmark::benchmark_main)
  target_precompile_headers(${name} REUSE_FROM kahuna_precompiled)
endfunction()

# kahuna_fuzz(name SOURCES a.cc … DEPENDS lib … RUNS N COVERS path…): the function in a.cc, driven by libFuzzer, or
# without KAHUNA_FUZZ by fuzz/short_run.cc: a ctest case that tries N inputs around its corpus.
function(kahuna_fuzz name)
  cmake_parse_arguments(ARG "" "RUNS" "SOURCES;DEPENDS;COVERS" ${ARGN})
  add_executable(${name} ${ARG_SOURCES})
  target_include_directories(${name} PRIVATE ${PROJECT_SOURCE_DIR})
  target_link_libraries(${name} PRIVATE ${ARG_DEPENDS})
  target_precompile_headers(${name} REUSE_FROM kahuna_precompiled)
  if(KAHUNA_FUZZ)
    target_link_libraries(${name} PRIVATE -fsanitize=fuzzer)
  else()
    target_link_libraries(${name} PRIVATE kahuna_fuzz_short_run)
    string(REPLACE "_fuzz" "" corpus ${name})
    kahuna_command_test(${name} COMMAND $<TARGET_FILE:${name}> ${PROJECT_SOURCE_DIR}/fuzz/corpus/${corpus} ${ARG_RUNS}
                        LABELS fuzz SLOW COVERS fuzz/${name}.cc fuzz/short_run.cc fuzz/corpus/${corpus} ${ARG_COVERS})
  endif()
endfunction()
