# Declares tests. A suite is one GoogleTest program or one command. BUILD/suites.jsonl lists the suites for tests/runner, which
# selects among them before anything is built. Every suite takes these options:
#
#   LABELS name…      for `./dev test -L`; the report of times uses the first
#   TIMEOUT seconds   catches a hang; the default is 900, and sanitizers multiply it by 4
#   WAITS             it waits for real servers or clocks. Such tests overlap, and the others use the idle processor time
#   SLOW              `./dev check` runs it only after a change of its own files or of COVERS, not of any code that it links
#   COVERS path…      files and folders that it reads or is about, beside its own folder
#   PACKAGES name…    the Debian packages that it needs
#   TARGETS name…     the targets that it needs, beside those in its command
include(GoogleTest)
set(KAHUNA_LAUNCH ${CMAKE_CURRENT_LIST_DIR}/../tests/runner/launch)
cmake_path(NORMAL_PATH KAHUNA_LAUNCH)
file(WRITE ${PROJECT_BINARY_DIR}/suites.jsonl "")

macro(kahuna_parse_suite values lists)
  cmake_parse_arguments(PARSE_ARGV 1 ARG "WAITS;SLOW" "TIMEOUT;${values}" "LABELS;COVERS;PACKAGES;TARGETS;${lists}")
  if(ARG_UNPARSED_ARGUMENTS OR NOT ARG_LABELS)
    message(FATAL_ERROR "${name} lacks LABELS, or has unknown options: ${ARG_UNPARSED_ARGUMENTS}")
  endif()
  if(NOT ARG_TIMEOUT)
    set(ARG_TIMEOUT 900)
  endif()
  if(KAHUNA_SANITIZE)
    math(EXPR ARG_TIMEOUT "${ARG_TIMEOUT} * 4")
  endif()
  set(pool computing)
  if(ARG_WAITS)
    set(pool waiting)
  endif()
  set(properties TIMEOUT ${ARG_TIMEOUT} RESOURCE_GROUPS ${pool}:1)
endmacro()

# Lists the suite whose options the caller has parsed. `files` are the scripts and data in its command.
function(kahuna_list_suite name is_program files)
  string(TOLOWER ${ARG_SLOW} is_slow)
  set(line "{\"name\": \"${name}\", \"is_program\": ${is_program}, \"is_slow\": ${is_slow}")
  foreach(path ${ARG_COVERS})
    if(NOT EXISTS ${PROJECT_SOURCE_DIR}/${path})
      message(FATAL_ERROR "${name} covers ${path}, which does not exist")
    endif()
  endforeach()
  set(ARG_FILES ${files})
  foreach(field labels covers packages targets files)
    string(TOUPPER ${field} option)
    list(TRANSFORM ARG_${option} REPLACE ".+" "\"\\0\"" OUTPUT_VARIABLE items)
    list(JOIN items ", " items)
    string(APPEND line ", \"${field}\": [${items}]")
  endforeach()
  file(APPEND ${PROJECT_BINARY_DIR}/suites.jsonl "${line}}\n")
endfunction()

# kahuna_command_test(name COMMAND word… [LOCK name] [SECONDS n] [options]): one ctest case, which skips with the exit status 77.
# A word that names a file of the current folder becomes its path, and a first word that ends in .py runs in Python.
# Tests with the same LOCK do not overlap. SECONDS estimates a long test, so that it starts early.
function(kahuna_command_test name)
  kahuna_parse_suite("LOCK;SECONDS" COMMAND)
  set(command)
  set(files)
  if(ARG_COMMAND MATCHES "^[^;]*[.]py(;|$)")
    set(command python3 -B)
  endif()
  foreach(word ${ARG_COMMAND})
    set(file "${CMAKE_CURRENT_SOURCE_DIR}/${word}")
    if(word MATCHES "^[$]<TARGET_FILE:(.*)>$")
      list(APPEND ARG_TARGETS ${CMAKE_MATCH_1})
    elseif(EXISTS "${file}" AND NOT IS_DIRECTORY "${file}")
      set(word ${file})
      file(RELATIVE_PATH file ${PROJECT_SOURCE_DIR} ${file})
      list(APPEND files ${file})
    endif()
    list(APPEND command "${word}")
  endforeach()
  if(ARG_LOCK)
    list(APPEND properties RESOURCE_LOCK ${ARG_LOCK})
  endif()
  if(ARG_SECONDS)
    list(APPEND properties COST ${ARG_SECONDS})
  endif()
  add_test(NAME ${name} COMMAND ${KAHUNA_LAUNCH} ${command})
  set_tests_properties(${name} PROPERTIES ${properties} LABELS "${ARG_LABELS}" SKIP_RETURN_CODE 77)
  kahuna_list_suite(${name} false "${files}")
endfunction()

# kahuna_program_tests(target [SHARED] [options]): each TEST of a GoogleTest program is a ctest case.
# With SHARED, the TESTs whose names begin with `Shared` are one case, so that they can share a cluster.
function(kahuna_program_tests name)
  kahuna_parse_suite("" SHARED)
  list(GET ARG_LABELS 0 label)
  if(NOT ARG_WAITS AND NOT ARG_SLOW)
    # Most take milliseconds. They come first, and fill all slots until none is left.
    set(properties TIMEOUT ${ARG_TIMEOUT} RESOURCE_GROUPS quick:1 COST 10000)
  endif()
  list(APPEND properties LABELS ${label})
  set(filter)
  if("SHARED" IN_LIST ARGN)
    set(filter TEST_FILTER -Shared*)
    add_test(NAME ${label}.Shared COMMAND ${KAHUNA_LAUNCH} $<TARGET_FILE:${name}> --gtest_filter=Shared*)
    set_tests_properties(${label}.Shared PROPERTIES ${properties} COST 60)
  endif()
  if(CMAKE_VERSION VERSION_LESS 3.29)
    set_target_properties(${name} PROPERTIES CROSSCOMPILING_EMULATOR ${KAHUNA_LAUNCH})
  else()
    set_target_properties(${name} PROPERTIES TEST_LAUNCHER ${KAHUNA_LAUNCH})
  endif()
  gtest_discover_tests(${name} DISCOVERY_MODE PRE_TEST DISCOVERY_TIMEOUT 120 ${filter} PROPERTIES ${properties})
  list(APPEND ARG_TARGETS ${name})
  kahuna_list_suite(${name} true "")
endfunction()
