# Writes the definition of kahuna/cli/output/version.h to OUT, from VERSION, ROCKSDB and the commit of SOURCE.
set(commit "$Format:%h$")  # `git archive` puts the commit here
if(EXISTS ${SOURCE}/.git)
  execute_process(COMMAND git -c safe.directory=* describe --always --abbrev=8 --dirty=-modified --exclude=*
                  WORKING_DIRECTORY ${SOURCE} OUTPUT_VARIABLE commit OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
endif()
if(NOT commit MATCHES "^[0-9a-f]+(-modified)?$")
  set(commit unknown)
endif()
file(CONFIGURE OUTPUT ${OUT} CONTENT [[
#include "kahuna/cli/output/version.h"
std::string_view kahuna::cli::version_line() { return "kahuna @VERSION@ (commit @commit@)"; }
std::string_view kahuna::cli::library_line() { return "RocksDB @ROCKSDB@"; }
]])
