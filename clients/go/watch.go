package kahuna

import (
	"context"
	"fmt"
	"time"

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
}

func eventsOf(events []*pb.Event) (all []Event) {
	for _, each := range events {
		all = append(all, Event{each.Type, *entryOf(each.Entry)})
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
	ctx, cancel := alsoEndedBy(ctx, c.closed)
	w := watcher{client: c, request: request, responses: make(chan WatchResponse)}
	go func() {
		defer close(w.responses)
		defer cancel()
		w.deliver(ctx, eventsOf(begun.Events), begun.Token)
		w.run(ctx)
	}()
	return w.responses, nil
}

type watcher struct {
	client    *Client
	request   *pb.WatchRequest
	responses chan WatchResponse
	failures  int
}

func (w *watcher) run(ctx context.Context) {
	for ctx.Err() == nil {
		number := w.client.current.Load()
		err := w.follow(ctx, w.client.nodes[number])
		if refusal(err) != nil {
			w.send(ctx, WatchResponse{Err: refusal(err)})
			return
		}
		if ctx.Err() == nil {
			w.client.leave(number)
			w.failures++
			pause(ctx, w.failures)
		}
	}
}

// follow reads one stream until it fails.
func (w *watcher) follow(watch context.Context, node *node) error {
	const silenceMax = 20 * time.Second // a node sends a response every 15 seconds
	ctx, cancel := node.bind(w.client.signed(watch))
	defer cancel()
	silence := time.AfterFunc(attemptTimeout<<min(w.failures/len(w.client.nodes), 3), cancel)
	defer silence.Stop()
	stream, err := pb.NewKeysClient(node.conn).Watch(ctx, w.request)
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
