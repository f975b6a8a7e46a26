# A project of its own, which uses the installed library.
cmake_minimum_required(VERSION 3.25...4.4)
project(kahuna_examples LANGUAGES CXX)

find_package(kahuna 0.5 REQUIRED)

add_executable(client client.cc)
target_link_libraries(client PRIVATE kahuna::client)

add_executable(embedded_node embedded_node.cc)
target_link_libraries(embedded_node PRIVATE kahuna::node)

add_executable(state_machine state_machine.cc)
target_link_libraries(state_machine PRIVATE kahuna::raft)

add_executable(protocol protocol.cc)
target_link_libraries(protocol PRIVATE kahuna::sim)

add_executable(lost_update bugs/lost_update.cc)
target_link_libraries(lost_update PRIVATE kahuna::sim)
