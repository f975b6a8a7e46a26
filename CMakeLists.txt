cmake_minimum_required(VERSION 3.25...4.4)
# After a change of the version, run clients/generate.py.
project(kahuna VERSION 0.5.0 LANGUAGES CXX C)

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # no source is a module, and the scan would read each file twice
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)

option(KAHUNA_FUZZ "Let libFuzzer drive the fuzz targets (clang only)" OFF)
set(KAHUNA_SANITIZE "" CACHE STRING "address;undefined or thread")
set(KAHUNA_PROFILE "" CACHE STRING "generate or use: the two builds of deploy/optimize; lines: ./dev coverage (g++ only)")
include(CMakeDependentOption)
cmake_dependent_option(KAHUNA_CLIENT_ONLY "Inside another project, leave out the server and the simulator" ON
                       "NOT PROJECT_IS_TOP_LEVEL" OFF)

include(cmake/kahuna.cmake)

add_subdirectory(schemas)
add_subdirectory(runtime)
add_subdirectory(net)
add_subdirectory(kahuna)
if(NOT KAHUNA_CLIENT_ONLY)
  add_subdirectory(sim)
endif()
include(cmake/public_targets.cmake)

if(PROJECT_IS_TOP_LEVEL)
  include(cmake/install.cmake)
  include(deploy/debian/package.cmake)
  enable_testing()
  include(cmake/suites.cmake)
  add_subdirectory(tests)
  add_subdirectory(bench)
  add_subdirectory(fuzz)
else()
  # The other project builds only the libraries that it links.
  set_property(DIRECTORY PROPERTY EXCLUDE_FROM_ALL ON)
endif()
