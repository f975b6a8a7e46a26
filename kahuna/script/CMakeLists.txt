# The script language. May include: the pure headers of runtime, Boost.JSON.
kahuna_library(kahuna_script DEPENDS kahuna_runtime ALONE json.cc)
set_source_files_properties(json.cc PROPERTIES COMPILE_OPTIONS "-w")
