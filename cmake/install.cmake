# `cmake --install`. The component "program" has the binary and its manuals; "library" serves find_package(kahuna).
include(CMakePackageConfigHelpers)

install(TARGETS kahuna COMPONENT program)
install(FILES README.md TYPE DOC COMPONENT program)
install(DIRECTORY docs TYPE DOC COMPONENT program FILES_MATCHING PATTERN *.md PATTERN *.svg)
install(DIRECTORY deploy TYPE DOC COMPONENT program PATTERN debian EXCLUDE PATTERN archive EXCLUDE PATTERN optimize EXCLUDE
        PATTERN rocksdb EXCLUDE)
install(CODE "
  execute_process(COMMAND python3 [[${PROJECT_SOURCE_DIR}/cmake/manuals.py]] [[$<TARGET_FILE:kahuna>]]
                          [[${PROJECT_BINARY_DIR}/manuals]] COMMAND_ERROR_IS_FATAL ANY)" COMPONENT program)
install(DIRECTORY ${PROJECT_BINARY_DIR}/manuals/man1 TYPE MAN COMPONENT program)
install(FILES ${PROJECT_BINARY_DIR}/manuals/kahuna DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions
        COMPONENT program)

# The public targets, and every library of this project that they need.
set(exported)
set(pending ${kahuna_public_targets})
while(pending)
  list(POP_FRONT pending target)
  if(NOT target IN_LIST exported)
    list(APPEND exported ${target})
    get_target_property(links ${target} INTERFACE_LINK_LIBRARIES)
    list(TRANSFORM links REPLACE "^\\$<LINK_ONLY:(.*)>$" "\\1")
    list(FILTER links INCLUDE REGEX "^kahuna_")
    list(APPEND pending ${links})
  endif()
endwhile()
install(TARGETS ${exported} EXPORT kahuna-targets ARCHIVE DESTINATION ${CMAKE_INSTALL_LIBDIR}/kahuna COMPONENT library)
install(DIRECTORY runtime net kahuna sim ${PROJECT_BINARY_DIR}/schemas/include/schemas
        DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/kahuna COMPONENT library
        FILES_MATCHING PATTERN *.h REGEX "/(cli|main|page|proto)$" EXCLUDE)
install(DIRECTORY examples DESTINATION ${CMAKE_INSTALL_DATADIR}/doc/libkahuna-dev COMPONENT library)

set(config_dir ${CMAKE_INSTALL_LIBDIR}/cmake/kahuna)
# Released programs ask for 0.1.
write_basic_package_version_file(kahuna-config-version.cmake COMPATIBILITY SameMajorVersion)
install(EXPORT kahuna-targets NAMESPACE kahuna:: DESTINATION ${config_dir} COMPONENT library)
install(FILES cmake/kahuna-config.cmake ${PROJECT_BINARY_DIR}/kahuna-config-version.cmake DESTINATION ${config_dir}
        COMPONENT library)
