set(deps kahuna_raft kahuna_runtime)
set(suite LABELS golden COVERS tests/golden)
