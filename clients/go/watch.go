package kahuna

import (
	"context"
	"fmt"
	"sync"
	"time"

	"google.golang.org/grpc/metadata"

	pb "kahuna/api/v1"
)

// The types of events.
const (
	EventPut    = pb.Event_TYPE_PUT
	EventDelete = pb.Event_TYPE_DELETE
	EventExpire = pb.Event_TYPE_EXPIRE
)

// Event is one change of a key.
type Event struct {
	Type pb.Event_Type
	Entry
	// ValueOmitted marks the put of a collection or a large string of Redis. Its Value is empty.
	ValueOmitted bool
}

func eventsOf(events []*pb.Event) (all []Event) {
	for _, each := range events {
		all = append(all, Event{each.Type, *entryOf(each.Entry), each.ValueOmitted})
	}
	return all
}

// WatchResponse has events and the token that resumes after them, or the error that has ended the watch.
type WatchResponse struct {
	Events []Event
	Token  string
	Err    error
}

// A WatchOption selects the keys or the beginning of a watch.
type WatchOption func(*pb.WatchRequest)

// WithPrefix watches all keys that begin with the key.
func WithPrefix() WatchOption { return func(r *pb.WatchRequest) { r.Prefix = true } }

// AfterVersion begins after the version of a list.
func AfterVersion(version int64) WatchOption {
	return func(r *pb.WatchRequest) { r.AfterVersion = &version }
}

// AfterToken resumes an earlier watch.
func AfterToken(token string) WatchOption { return func(r *pb.WatchRequest) { r.Token = token } }

// Watch returns once the watch has begun. It reports each key's changes in order, without gaps or
// repeats, and waits through outages. The channel closes when ctx ends, the client closes, or after
// a response with Err, such as ErrCompacted.
func (c *Client) Watch(ctx context.Context, key string, options ...WatchOption) (<-chan WatchResponse, error) {
	request := applied(&pb.WatchRequest{Key: key, Ephemeral: c.ephemeral}, options)
	begun, err := call[pb.WatchResponse](ctx, c, pb.Keys_Poll_FullMethodName, &pb.PollRequest{
		Key: key, Prefix: request.Prefix, AfterVersion: request.AfterVersion, Token: request.Token, Ephemeral: c.ephemeral})
	if err != nil {
		return nil, err
	}
	request.Token = begun.Token
	watch, cancel := alsoEndedBy(ctx, c.closed)
	streams := make(chan struct{})
	w := watcher{client: c, request: request, responses: make(chan WatchResponse),
		polled: eventsOf(begun.Events), onStream: sync.OnceFunc(func() { close(streams) })}
	go func() {
		defer close(w.responses)
		defer cancel()
		w.run(watch)
	}()
	// A node may have room for the poll, and none for one more stream.
	beginning, stop := c.bound(watch, 0)
	defer stop()
	select {
	case <-streams:
		return w.responses, nil
	case <-beginning.Done():
		cancel()
		return nil, fmt.Errorf("%w: %w; no node has taken the watch. Many watches need more --request-memory-mib, or one watch of their prefix",
			ErrUnavailable, context.Cause(beginning))
	}
}

type watcher struct {
	client    *Client
	request   *pb.WatchRequest
	responses chan WatchResponse
	polled    []Event // not delivered yet
	onStream  func()
	failures  int
	trailer   metadata.MD // of the last stream
}

func (w *watcher) run(ctx context.Context) {
	pool := w.client.pool
	for ctx.Err() == nil {
		link, err := pool.acquire(true)
		if err != nil {
			return
		}
		err = w.follow(ctx, link)
		refused, reason := refusal(err), reasonIn(w.trailer)
		if refused != nil {
			refused = withReason(refused, reason)
		}
		if reason == ReasonOtherCluster && w.client.cluster.isReplaced(reason) {
			refused = ErrWrongCluster
		}
		if refused == nil && ctx.Err() == nil {
			pool.leave(link)
		}
		pool.release(link)
		if refused != nil {
			w.begin(ctx)
			w.send(ctx, WatchResponse{Err: refused})
			return
		}
		w.failures++
		pause(ctx, w.failures)
	}
}

// begin lets Watch return, and delivers the events of its poll. Later calls do nothing.
func (w *watcher) begin(ctx context.Context) {
	w.onStream()
	w.deliver(ctx, w.polled, w.request.Token)
	w.polled = nil
}

// follow reads one stream until it fails.
func (w *watcher) follow(watch context.Context, link *link) error {
	const silenceMax = 20 * time.Second // a node sends a response every 15 seconds
	ctx, cancel := alsoEndedBy(w.client.signed(watch), link.inUse)
	defer cancel()
	silence := time.AfterFunc(attemptTimeout<<min(w.failures/len(w.client.pool.endpoints), 3), cancel)
	defer silence.Stop()
	w.trailer = nil
	if err := link.checkNode(ctx); err != nil {
		return err
	}
	stream, err := pb.NewKeysClient(link.conn).Watch(w.client.cluster.named(ctx), w.request)
	if err == nil {
		defer func() { w.trailer = stream.Trailer() }()
	}
	if err != nil {
		return fmt.Errorf("the watch has not begun: %w", err)
	}
	var events []Event
	for {
		reply, err := stream.Recv()
		if err != nil {
			return err
		}
		silence.Stop()
		link.answers.Add(1)
		w.client.cluster.onOwnAnswer()
		w.begin(watch)
		if events = append(events, eventsOf(reply.Events)...); reply.Token != "" {
			w.deliver(watch, events, reply.Token)
			events, w.failures = nil, 0
		}
		silence.Reset(silenceMax)
	}
}

func (w *watcher) deliver(ctx context.Context, events []Event, token string) {
	w.request.Token = token
	if len(events) > 0 {
		w.send(ctx, WatchResponse{Events: events, Token: token})
	}
}

func (w *watcher) send(ctx context.Context, response WatchResponse) {
	if ctx.Err() != nil {
		return
	}
	select {
	case w.responses <- response:
	case <-ctx.Done():
	}
}
