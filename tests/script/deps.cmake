set(deps kahuna_script kahuna_runtime)
set(suite COVERS docs/reference/script-language.md)
