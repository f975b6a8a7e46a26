# The script language. May include: the pure headers of runtime, Boost.JSON.
kahuna_library(kahuna_script DEPENDS kahuna_runtime kahuna_text ALONE json.cc)  # kahuna_text holds Boost.JSON
set_source_files_properties(json.cc PROPERTIES COMPILE_OPTIONS "-w")
