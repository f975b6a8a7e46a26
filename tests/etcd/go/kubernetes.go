//go:build never

package client

// These imports make `go mod tidy` keep the modules that Kubernetes' tests need.
import (
	_ "k8s.io/apiserver/pkg/storage/cacher"
	_ "k8s.io/apiserver/pkg/storage/etcd3"
)
