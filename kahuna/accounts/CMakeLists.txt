# The users and roles of etcd's keyspaces, as values. docs/layering.txt says what it may include.
kahuna_library(kahuna_accounts DEPENDS kahuna_access kahuna_keyspace kahuna_grpc kahuna_runtime kahuna_schemas crypt)
