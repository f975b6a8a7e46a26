# JSON and encodings. May include: runtime/bytes.h, error.h and duration_text.h, Boost.JSON.
kahuna_library(kahuna_text DEPENDS kahuna_runtime ALONE json.cc)
set_source_files_properties(json.cc PROPERTIES COMPILE_OPTIONS "-w")
