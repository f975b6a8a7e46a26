// Runs the commands of ../../behaviours.py with the Go client.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"kahuna"
)

type driver struct {
	db      *kahuna.Client
	locks   map[string]*kahuna.Lock
	watch   <-chan kahuna.WatchResponse
	pending []kahuna.Event
	waits   chan error
}

func number(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64)
	return n
}

func millis(text string) time.Duration { return time.Duration(number(text)) * time.Millisecond }

func either(holds bool, yes any, err error) (any, error) {
	if holds {
		return yes, err
	}
	return "none", err
}

// crowd starts watches of a key, and waiters for the lock of that name.
func (d *driver) crowd(name string, watches, waiters int64) error {
	d.waits = make(chan error, watches+waiters)
	for range watches {
		ctx, cancel := context.WithCancel(context.Background())
		watch, err := d.db.Watch(ctx, name)
		if err != nil {
			cancel()
			return err
		}
		go func() { d.waits <- (<-watch).Err; cancel() }()
	}
	for range waiters {
		go func() {
			lock, err := d.db.Lock(context.Background(), name, kahuna.LockTTL(time.Minute))
			if err == nil {
				err = lock.Unlock(context.Background())
			}
			d.waits <- err
		}()
	}
	return nil
}

func (d *driver) keys(ctx context.Context, w []string) (any, error) {
	var all []string
	switch w[0] {
	case "crowd":
		return "ok", d.crowd(w[1], number(w[2]), number(w[3]))
	case "gather":
		var err error
		for range cap(d.waits) {
			err = errors.Join(err, <-d.waits)
		}
		return cap(d.waits), err
	case "put":
		return d.db.Put(ctx, w[1], []byte(w[2]))
	case "create":
		return d.db.Put(ctx, w[1], []byte(w[2]), kahuna.IfAbsent())
	case "swap":
		return d.db.Put(ctx, w[1], []byte(w[2]), kahuna.IfRevision(number(w[3])))
	case "expiring":
		return d.db.Put(ctx, w[1], []byte(w[2]), kahuna.WithTTL(millis(w[3])))
	case "get":
		entry, err := d.db.Get(ctx, w[1])
		if entry == nil {
			return "none", err
		}
		return string(entry.Value), err
	case "delete":
		deleted, err := d.db.Delete(ctx, w[1])
		return either(deleted, "deleted", err)
	case "add":
		return d.db.Add(ctx, w[1], number(w[2]))
	case "list":
		page, err := d.db.List(ctx, w[1])
		for _, entry := range page.Entries {
			all = append(all, entry.Key)
		}
		return strings.Join(all, " "), err
	case "history":
		events, err := d.db.History(ctx, w[1])
		for _, event := range events {
			all = append(all, string(event.Value))
		}
		return strings.Join(all, " "), err
	}
	return d.holds(ctx, w)
}

func (d *driver) holds(ctx context.Context, w []string) (any, error) {
	switch w[0] {
	case "lease":
		lease, err := d.db.Grant(ctx, millis(w[3]))
		if err != nil {
			return nil, err
		}
		_, err = d.db.Put(ctx, w[1], []byte(w[2]), kahuna.WithLease(lease.ID))
		return lease.ID, err
	case "revoke":
		revoked, err := d.db.Revoke(ctx, w[1])
		return either(revoked, "revoked", err)
	case "lock":
		take := d.db.TryLock
		if w[3] != "0" {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeoutCause(ctx, millis(w[3]), kahuna.ErrLocked)
			defer cancel()
			take = d.db.Lock
		}
		options := []kahuna.LockOption{kahuna.LockTTL(millis(w[2]))}
		if len(w) > 4 {
			limit, _ := strconv.Atoi(w[4])
			options = append(options, kahuna.Limit(limit))
		}
		lock, err := take(ctx, w[1], options...)
		if err != nil {
			return nil, err
		}
		d.locks[w[1]] = lock
		return lock.Token, nil
	case "unlock":
		return "ok", d.locks[w[1]].Unlock(ctx)
	case "holder":
		leader, err := d.db.Leader(ctx, w[1])
		return either(leader != nil, leader.GetToken(), err)
	}
	return d.transactions(ctx, w)
}

func (d *driver) transactions(ctx context.Context, w []string) (any, error) {
	switch w[0] {
	case "fenced":
		return "ok", d.db.Transact(ctx, func(t *kahuna.Transaction) error {
			t.Require(w[3], number(w[4]))
			t.Put(w[1], []byte(w[2]))
			return nil
		})
	case "transfer":
		return "ok", d.db.Transact(ctx, func(t *kahuna.Transaction) error {
			for key, amount := range map[string]int64{w[1]: -number(w[3]), w[2]: number(w[3])} {
				if entry, _ := t.Get(key); entry != nil {
					amount += number(string(entry.Value))
				}
				t.Put(key, fmt.Append(nil, amount))
			}
			return nil
		})
	case "bill":
		var numbers string
		declined := errors.New("declined")
		err := d.db.Transact(ctx, func(t *kahuna.Transaction) error {
			first, err := t.Next(w[1])
			if err != nil {
				return err
			}
			second, _ := t.Next(w[1])
			_, _ = t.Add(w[2], 1)
			sum, _ := t.Add(w[2], 1)
			if w[3] == "decline" {
				return declined
			}
			numbers = fmt.Sprintf("%d,%d,%d", first, second, sum)
			return nil
		})
		if errors.Is(err, declined) {
			return "declined", nil
		}
		return numbers, err
	case "thrown":
		_, err := d.db.RunScript(ctx, w[1], nil)
		if thrown, ok := errors.AsType[*kahuna.ThrownError](err); ok {
			return thrown.Value, nil
		}
		return nil, err
	case "sum":
		var total int64
		err := d.db.Transact(ctx, func(t *kahuna.Transaction) error {
			total = 0
			for _, bucket := range w[1:] {
				entries, _ := t.Range(bucket, "", "", 0)
				for _, entry := range entries {
					total += number(string(entry.Value))
				}
			}
			return nil
		})
		return total, err
	case "sequence":
		return "ok", d.db.CreateSequence(ctx, w[1], kahuna.Gapless())
	case "next":
		return d.db.Next(ctx, w[1])
	case "script":
		reply, err := d.db.RunScript(ctx, w[1], nil)
		if err != nil {
			return nil, err
		}
		return string(reply.Values[0].Value), nil
	}
	return d.watches(ctx, w)
}

func (d *driver) watches(ctx context.Context, w []string) (_ any, err error) {
	if w[0] == "watch" {
		d.watch, err = d.db.Watch(ctx, w[1], kahuna.WithPrefix())
		return "ok", err
	}
	if len(d.pending) == 0 {
		response := <-d.watch
		if d.pending = response.Events; response.Err != nil {
			return nil, response.Err
		}
	}
	event := d.pending[0]
	d.pending = d.pending[1:]
	value, _ := either(event.Type == kahuna.EventPut, string(event.Value), nil)
	return fmt.Sprint(event.Key, "=", value), nil
}

func main() {
	db, err := kahuna.New(kahuna.Config{Endpoints: strings.Split(os.Args[1], ","), Timeout: time.Minute})
	if err != nil {
		log.Fatal(err)
	}
	d := driver{db: db, locks: map[string]*kahuna.Lock{}}
	words := map[error]string{kahuna.ErrConditionFailed: "failed", kahuna.ErrInvalid: "invalid",
		kahuna.ErrLocked: "busy", kahuna.ErrLost: "lost", kahuna.ErrNotFound: "none"}
	lines := bufio.NewScanner(os.Stdin)
	lines.Buffer(nil, 2<<20)
	for lines.Scan() {
		answer, err := d.keys(context.Background(), strings.Split(lines.Text(), "\t"))
		if err != nil {
			answer = err
		}
		for kind, word := range words {
			if errors.Is(err, kind) {
				answer = word
			}
		}
		fmt.Println(answer)
	}
}
