# CPack runs this script first. It sets the facts that may have changed since the build was configured.

# The time of the commit makes apt take a later package for an upgrade.
execute_process(COMMAND ${CMAKE_COMMAND} -E env TZ=UTC git -c safe.directory=* log -1 --format=+git%cd --date=format-local:%Y%m%d%H%M%S
                WORKING_DIRECTORY ${CMAKE_CURRENT_LIST_DIR} OUTPUT_VARIABLE commit OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
set(CPACK_DEBIAN_PACKAGE_VERSION ${CPACK_PACKAGE_VERSION}${commit})

# The maintainer is the person who builds the package.
set(name "$ENV{DEBFULLNAME}")
set(email "$ENV{DEBEMAIL}")
execute_process(COMMAND id -un OUTPUT_VARIABLE account OUTPUT_STRIP_TRAILING_WHITESPACE)
if(NOT name)
  set(name ${account})
endif()
if(NOT email)
  set(email ${account}@localhost)
endif()
set(CPACK_DEBIAN_PACKAGE_MAINTAINER "${name} <${email}>")
