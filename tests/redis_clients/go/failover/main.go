// go-redis for failover.py.
package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/redis/go-redis/v9"
)

func main() {
	var sentinels []string
	for _, port := range os.Args[2:] {
		sentinels = append(sentinels, net.JoinHostPort(os.Args[1], port))
	}
	client := redis.NewFailoverClient(&redis.FailoverOptions{MasterName: "mymaster", SentinelAddrs: sentinels})
	for range time.Tick(20 * time.Millisecond) {
		if count, err := client.Incr(context.Background(), "go-redis").Result(); err != nil {
			fmt.Println(err)
		} else {
			fmt.Println("count", count)
		}
	}
}
