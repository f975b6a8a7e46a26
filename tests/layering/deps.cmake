set(deps)
set(suite COVERS .)
