//go:build never

package client

// This import makes `go mod tidy` keep the modules that Kubernetes' tests need.
import _ "k8s.io/apiserver/pkg/storage/etcd3"
