// Package embed stands in for etcd's embedded server, so that Kubernetes' tests run unchanged.
// Each "server" is a new keyspace. clients.py creates it on a POST to $KEYSPACES.
package embed

import (
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"
)

// Config has the fields that Kubernetes sets. Only the first has an effect.
type Config struct {
	WatchProgressNotifyInterval time.Duration

	Name, Dir, InitialCluster             string
	ListenPeerUrls, AdvertisePeerUrls     []url.URL
	ListenClientUrls, AdvertiseClientUrls []url.URL
	UnsafeNoFsync                         bool
	QuotaBackendBytes                     int64
	ZapLoggerBuilder                      any
	ClientTLSInfo                         plain
}

type plain struct{}

func (plain) ClientConfig() (*tls.Config, error)     { return nil, nil }
func NewConfig() *Config                             { return &Config{} }
func NewZapLoggerBuilder(any) any                    { return nil }
func (*Config) InitialClusterFromName(string) string { return "" }

type Etcd struct{ Server endpoints }

type endpoints []string

func StartEtcd(config *Config) (*Etcd, error) {
	address := fmt.Sprintf("%s/%d", os.Getenv("KEYSPACES"), config.WatchProgressNotifyInterval.Milliseconds())
	response, err := http.Post(address, "", nil)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	return &Etcd{strings.Fields(string(body))}, err
}

func closed[T any]() <-chan T {
	channel := make(chan T)
	close(channel)
	return channel
}

func (*Etcd) Close()                           {}
func (*Etcd) Err() <-chan error                { return closed[error]() }
func (endpoints) Stop()                        {}
func (endpoints) ReadyNotify() <-chan struct{} { return closed[struct{}]() }
func (e endpoints) Cluster() endpoints         { return e }
func (e endpoints) ClientURLs() []string       { return e }
