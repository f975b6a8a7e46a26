set(deps kahuna_raft kahuna_runtime)
set(suite COVERS tests/golden)
