# CPack runs this script on the staged files. It adds those that `cmake --install` must not put on a machine.
set(staged ${CPACK_TEMPORARY_DIRECTORY})
file(COPY ${CMAKE_CURRENT_LIST_DIR}/kahuna.service DESTINATION ${staged}/program/lib/systemd/system)
file(COPY ${CMAKE_CURRENT_LIST_DIR}/kahuna.toml DESTINATION ${staged}/program/etc/kahuna)

# Only the program comes from the build with a profile, whose libraries hold the compiler's intermediate code.
if(CPACK_KAHUNA_PROGRAM)
  execute_process(COMMAND strip -o ${staged}/program/usr/bin/kahuna ${CPACK_KAHUNA_PROGRAM} COMMAND_ERROR_IS_FATAL ANY)
  # It may have its own RocksDB (deploy/rocksdb), which the package then carries.
  execute_process(COMMAND patchelf --print-rpath ${CPACK_KAHUNA_PROGRAM} OUTPUT_VARIABLE run_path
                  OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
  string(REGEX REPLACE ":+$" "" run_path "${run_path}")
  file(GLOB rocksdb ${run_path}/librocksdb.so.*)
  if(run_path AND rocksdb)
    file(COPY ${rocksdb} DESTINATION ${staged}/program/usr/lib/kahuna)
    file(COPY ${run_path}/../share/ DESTINATION ${staged}/program/usr/share/doc/kahuna/rocksdb)
  endif()
endif()
if(CPACK_KAHUNA_CXX_RUNTIME)
  file(MAKE_DIRECTORY ${staged}/program/usr/lib/kahuna)
  execute_process(COMMAND strip -o ${staged}/program/usr/lib/kahuna/libstdc++.so.6 ${CPACK_KAHUNA_CXX_RUNTIME}
                  COMMAND_ERROR_IS_FATAL ANY)
  file(COPY_FILE /usr/share/doc/libstdc++6/copyright ${staged}/program/usr/share/doc/kahuna/libstdc++.copyright)
endif()
if(EXISTS ${staged}/program/usr/lib/kahuna)
  execute_process(COMMAND patchelf --set-rpath [[$ORIGIN/../lib/kahuna]] ${staged}/program/usr/bin/kahuna
                  COMMAND_ERROR_IS_FATAL ANY)
endif()

string(TIMESTAMP date "%a, %d %b %Y %H:%M:%S +0000" UTC)
foreach(doc program/usr/share/doc/kahuna library/usr/share/doc/libkahuna-dev)
  file(WRITE ${staged}/${doc}/changelog "kahuna (${CPACK_DEBIAN_PACKAGE_VERSION}) unstable; urgency=medium

  * Built from the source tree, whose git log lists the changes.

 -- ${CPACK_DEBIAN_PACKAGE_MAINTAINER}  ${date}\n")
  execute_process(COMMAND gzip -9n ${staged}/${doc}/changelog COMMAND_ERROR_IS_FATAL ANY)
endforeach()

# CPACK_STRIP_FILES leaves static libraries alone, and debug information is most of their size.
file(GLOB_RECURSE archives ${staged}/library/*.a)
execute_process(COMMAND strip --strip-debug --remove-section=.comment ${archives} COMMAND_ERROR_IS_FATAL ANY)
# The builder's umask must not reach the package.
execute_process(COMMAND chmod -R u=rwX,go=rX ${staged} COMMAND_ERROR_IS_FATAL ANY)
