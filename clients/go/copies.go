package kahuna

import (
	"context"
	"errors"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/protobuf/proto"
)

var errUnanswered = errors.New("no answer so far")

// requestCopy is one transmission of a request. It has the whole deadline of its call, and goes on
// when a later copy is sent. A refusal speaks only for its own copy.
type requestCopy struct {
	link    *link
	reply   response
	trailer metadata.MD
	reached peer.Peer
	err     error
}

// mayHaveRun is for a copy that has failed.
func (c *requestCopy) mayHaveRun() bool {
	outcome := first(c.trailer, "kahuna-outcome")
	return c.reached.Addr != nil && outcome != "not-applied" && outcome != "id-too-old" &&
		reasonIn(c.trailer) != ReasonQueueTimeout
}

// openCopies are the copies of one call that have not ended.
type openCopies struct {
	ends  map[*requestCopy]context.CancelFunc
	ended chan *requestCopy
}

func (o *openCopies) areOpen() bool { return len(o.ends) > 0 }

// send takes over the link's release. The copy gets a reply of its own if another one may fill `reply`.
func (o *operation) send(ctx context.Context, end context.CancelFunc, l *link, reply response) *requestCopy {
	if o.copies.ends == nil {
		o.copies = openCopies{map[*requestCopy]context.CancelFunc{}, make(chan *requestCopy)}
	}
	if o.copies.areOpen() {
		reply = reply.ProtoReflect().New().Interface().(response)
	}
	sent := &requestCopy{link: l, reply: reply}
	o.copies.ends[sent] = end
	isLarge := proto.Size(o.request) >= largeRequestBytes
	go func() {
		if isLarge {
			l.largeCalls.Add(1)
			defer l.largeCalls.Add(-1)
		}
		sent.err = l.conn.Invoke(o.client.cluster.named(ctx), o.method, o.request, sent.reply, grpc.Trailer(&sent.trailer), grpc.Peer(&sent.reached))
		end()
		o.client.pool.release(l)
		o.copies.ended <- sent
	}()
	return sent
}

// await returns the newest copy once it ends, or an earlier one that has succeeded. It returns nil
// if the newest one's link makes no progress for idleMax.
func (o *operation) await(newest *requestCopy, idleMax time.Duration) *requestCopy {
	timer := time.NewTimer(idleMax)
	defer timer.Stop()
	for {
		select {
		case ended := <-o.copies.ended:
			if o.take(ended, newest) {
				return ended
			}
		case <-timer.C:
			rest := idleMax - (time.Since(clockStart) - time.Duration(newest.link.slowBytesAt.Load()))
			if rest <= 0 {
				return nil
			}
			timer.Reset(rest)
		}
	}
}

// collect awaits the open copies, and returns one that has succeeded.
func (o *operation) collect(ctx context.Context) *requestCopy {
	for o.copies.areOpen() {
		select {
		case ended := <-o.copies.ended:
			if o.take(ended, nil) {
				return ended
			}
		case <-ctx.Done():
			return nil
		}
	}
	return nil
}

// take reports whether the copy is the awaited one, or has succeeded.
func (o *operation) take(ended, awaited *requestCopy) bool {
	delete(o.copies.ends, ended)
	if ended == awaited || ended.err == nil {
		return true
	}
	o.mayHaveRun = o.mayHaveRun || o.idField != nil && ended.mayHaveRun()
	return false
}

// drop ends all copies. Afterwards none reads the request.
func (o *openCopies) drop() {
	for _, end := range o.ends {
		end()
	}
	for o.areOpen() {
		delete(o.ends, <-o.ended)
	}
}
