# Input and output of verbs. May include: runtime/error.h, text, fmt, the system's files and terminal.
kahuna_library(kahuna_console DEPENDS kahuna_runtime fmt::fmt PUBLIC_DEPENDS kahuna_text)
