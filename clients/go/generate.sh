#!/usr/bin/env bash
# Generates api/v1 from kahuna_v1.proto. Needs protoc.
set -euo pipefail
cd "$(dirname "$0")"
plugins=$(mktemp -d)
trap 'rm -r "$plugins"' EXIT
GOBIN=$plugins go install google.golang.org/protobuf/cmd/protoc-gen-go@v1.36.12
GOBIN=$plugins go install google.golang.org/grpc/cmd/protoc-gen-go-grpc@v1.6.2
PATH=$plugins:$PATH protoc -I ../../kahuna/gateway/grpc/proto kahuna_v1.proto \
  --go_out=. --go_opt=module=kahuna --go-grpc_out=. --go-grpc_opt=module=kahuna
