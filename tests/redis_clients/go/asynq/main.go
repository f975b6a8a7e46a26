// asynq: 20 producers and 20 workers. The README says how it is run.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hibiken/asynq"
)

const workers = 20

var losesNode = len(os.Args) > 3

// An error ends the program, unless a node is to be killed.
type logger struct{}

func (logger) Debug(...any)        {}
func (logger) Info(...any)         {}
func (l logger) Warn(words ...any) { l.Error(words...) }
func (logger) Fatal(words ...any)  { log.Fatal(words...) }
func (logger) Error(words ...any) {
	if !losesNode {
		log.Fatal(words...)
	}
}

func connection() asynq.RedisConnOpt {
	if !losesNode {
		return asynq.RedisClientOpt{Addr: net.JoinHostPort(os.Args[1], os.Args[2]), ReadTimeout: time.Minute}
	}
	options := asynq.RedisFailoverClientOpt{MasterName: "mymaster"}
	for _, port := range os.Args[3:] {
		options.SentinelAddrs = append(options.SentinelAddrs, net.JoinHostPort(os.Args[1], port))
	}
	return options
}

func enqueue(client *asynq.Client, queue, id string) {
	for {
		_, err := client.Enqueue(asynq.NewTask("count", []byte(id)), asynq.Queue(queue), asynq.TaskID(id))
		if err == nil || (losesNode && errors.Is(err, asynq.ErrTaskIDConflict)) {
			return
		}
		logger{}.Error(err)
		time.Sleep(100 * time.Millisecond)
	}
}

func main() {
	jobs, err := strconv.Atoi(os.Getenv("JOBS"))
	if err != nil {
		log.Fatal(err)
	}
	queue := fmt.Sprint("jobs-", os.Getpid())
	var seen sync.Map
	var done atomic.Int64
	work := func(_ context.Context, task *asynq.Task) error {
		if _, again := seen.LoadOrStore(string(task.Payload()), true); again {
			logger{}.Error("a task ran twice")
		} else if done.Add(1) == int64(jobs/2) {
			fmt.Println("halfway")
		}
		return nil
	}
	server := asynq.NewServer(connection(), asynq.Config{
		Concurrency: workers, Queues: map[string]int{queue: 1}, Logger: logger{}, ShutdownTimeout: time.Minute,
		RetryDelayFunc: func(int, error, *asynq.Task) time.Duration { return 0 },
	})
	if err := server.Start(asynq.HandlerFunc(work)); err != nil {
		log.Fatal(err)
	}
	client := asynq.NewClient(connection())
	for first := range workers {
		go func() {
			for number := first; number < jobs; number += workers {
				enqueue(client, queue, strconv.Itoa(number))
			}
		}()
	}
	// asynq recovers a task whose reply was lost within two minutes.
	for done.Load() < int64(jobs) {
		time.Sleep(50 * time.Millisecond)
	}
	server.Shutdown()
	if info, err := asynq.NewInspector(connection()).GetQueueInfo(queue); err != nil || info.Size != 0 || info.ProcessedTotal != jobs {
		logger{}.Error(info, err)
	}
}
