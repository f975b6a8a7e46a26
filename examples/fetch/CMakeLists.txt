# The client example without an installed library: CMake fetches Kahuna and builds the parts that the client needs.
cmake_minimum_required(VERSION 3.25...4.4)
project(kahuna_fetched LANGUAGES CXX)

if(NOT KAHUNA_REPOSITORY OR NOT KAHUNA_COMMIT)
  message(FATAL_ERROR "Name the source: -DKAHUNA_REPOSITORY=file:///path/to/kahuna -DKAHUNA_COMMIT=main")
endif()

include(FetchContent)
FetchContent_Declare(kahuna GIT_REPOSITORY ${KAHUNA_REPOSITORY} GIT_TAG ${KAHUNA_COMMIT})
FetchContent_MakeAvailable(kahuna)

add_executable(client ../client.cc)
target_link_libraries(client PRIVATE kahuna::client)
