package kahuna

import (
	"cmp"
	"context"
	crand "crypto/rand"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	pb "kahuna/api/v1"
)

// A node that does not answer in this time is left. It doubles once all nodes were tried.
const attemptTimeout = 2 * time.Second

// With less time left, a write could get its turn too late to learn its outcome.
const queueAgainMin = time.Second

// Replies are stored for 15 seconds. So an id with such a watermark outlasts the default timeout.
const watermarkAgeMax = 5 * time.Second

var clockStart = time.Now()

type response interface {
	proto.Message
	GetWatermark() int64
}

// operation is one call over all its attempts.
type operation struct {
	client   *Client
	method   string
	request  proto.Message
	idField  protoreflect.FieldDescriptor // nil: the call only reads, or has its id already
	wait     time.Duration                // for which the server may keep the request
	hasID    bool                         // idField is set
	inDoubt  bool                         // an attempt may have been executed
	reason   Reason                       // of the last attempt
	age      string                       // its place in a queue
	oldNodes []string                     // the endpoints that have failed the nodeCheck

	// Of a script. Its node ends it by the usual deadline, unless it turns out to be large.
	usual   context.Context
	isLarge atomic.Bool
}

func call[T any, P interface {
	*T
	response
}](ctx context.Context, c *Client, method string, request proto.Message) (P, error) {
	return callAndWait[T, P](ctx, c, method, request, 0)
}

func callAndWait[T any, P interface {
	*T
	response
}](ctx context.Context, c *Client, method string, request proto.Message, wait time.Duration) (P, error) {
	o := operation{client: c, method: method, request: request, wait: wait}
	o.idField = request.ProtoReflect().Descriptor().Fields().ByName("request_id")
	reply := P(new(T))
	c.openCalls.Add(1)
	defer c.openCalls.Add(-1)
	return reply, o.run(ctx, reply)
}

func (o *operation) run(ctx context.Context, reply response) error {
	c := o.client
	lifetime := c.lifetime(ctx)
	ctx, unbind := alsoEndedBy(ctx, lifetime)
	defer unbind()
	extra, wait, began := extraTime(o.request), o.wait, time.Now()
	isScript := o.method == pb.Scripts_Run_FullMethodName
	if isScript {
		wait = 0 // its timeout lies within that of the call
	}
	usual, cancel := c.bound(ctx, wait)
	defer cancel()
	if isScript {
		o.usual = usual
	}
	if extra == 0 {
		ctx = usual
	}
	ctx, cancel = c.bound(ctx, wait+extra)
	defer cancel()
	last, reason := errors.New("the call was not sent"), Reason("")
	for attempts := 0; ctx.Err() == nil && lifetime.Err() == nil; attempts++ {
		rounds := attempts / len(c.pool.endpoints)
		isFinal, err := o.attempt(ctx, reply, attemptTimeout<<min(rounds/2, 3)+o.wait+extra)
		if isFinal {
			return err
		}
		if ctx.Err() == nil || attempts == 0 {
			last, reason = err, o.reason
		}
		// No node has begun the work that the extra time is for.
		if usual.Err() != nil && !o.inDoubt || isScript && !o.isLarge.Load() && time.Since(began)+o.wait > c.timeout {
			ctx = usual
		}
		if o.reason != ReasonQueueTimeout {
			if rounds > 0 {
				pause(ctx, rounds)
			}
		} else if deadline, _ := usual.Deadline(); !o.inDoubt && time.Until(deadline) < queueAgainMin {
			return withReason(fmt.Errorf("%w: %w; last: %v", ErrUnavailable, context.DeadlineExceeded, err), o.reason)
		}
	}
	if lacksHTTP2(last) {
		last = fmt.Errorf("%v; the endpoints must be the nodes' --http addresses, with TLS only if they have it", last)
	}
	if len(o.oldNodes) > 0 && !errors.Is(last, errOldNode) {
		last = fmt.Errorf("%v; %w", last, o.oldNodesError())
	}
	cause := context.Cause(ctx)
	if lifetime.Err() != nil {
		cause = ErrClosed
	}
	if !o.inDoubt {
		return withReason(fmt.Errorf("%w: %w; last: %v", ErrUnavailable, cause, last), reason)
	}
	if reason == ReasonQueueTimeout { // it promises that nothing was done
		reason = ""
	}
	return withReason(fmt.Errorf("%w: %w; last: %v", ErrUnknownOutcome, cause, last), reason)
}

// whileAnswered ends the attempt of a script after the usual deadline, unless its node still
// answers pings. The script is then a large one.
func (o *operation) whileAnswered(attempt context.Context, end context.CancelFunc, l *link) {
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	for seen, wasLate := l.answers.Load(), false; ; {
		select {
		case <-attempt.Done():
			return
		case <-ticker.C:
		}
		answers, isLate := l.answers.Load(), o.usual.Err() != nil
		if isLate && answers == seen {
			end()
		} else if wasLate {
			o.isLarge.Store(true)
		}
		seen, wasLate = answers, isLate
	}
}

func (o *operation) attempt(call context.Context, reply response, timeout time.Duration) (isFinal bool, err error) {
	c := o.client
	o.reason = ""
	link, err := c.pool.acquire(o.wait > 0)
	if err != nil {
		return false, err
	}
	defer c.pool.release(link)
	ctx, unbind := alsoEndedBy(c.signed(call), link.inUse)
	defer unbind()
	if o.age != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, "kahuna-age", o.age)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if o.usual != nil {
		go o.whileAnswered(ctx, cancel, link)
	}
	var trailer metadata.MD
	var reached peer.Peer
	needsCluster := o.method != pb.Cluster_Status_FullMethodName
	if needsCluster {
		if err = link.checkNode(ctx); err == nil {
			err = c.cluster.learn(ctx, link)
		} else if errors.Is(err, errOldNode) {
			return o.onOldNode(link)
		}
	}
	if err == nil && o.idField != nil && !o.hasID {
		err = o.takeID(ctx, link, grpc.Trailer(&trailer))
	}
	if err == nil {
		trailer = nil // that of takeID says nothing about the write
		err = link.conn.Invoke(c.cluster.named(ctx), o.method, o.request, reply, grpc.Trailer(&trailer), grpc.Peer(&reached))
	}
	o.reason = reasonIn(trailer)
	if err == nil || first(trailer, "kahuna-outcome") != "" {
		link.answers.Add(1)
		if c.cluster.isReplaced(o.reason) {
			c.pool.leave(link)
			return true, o.replaced()
		}
	}
	if err == nil {
		if needsCluster {
			c.cluster.onServed()
		}
		if c.cluster.id.Load() != nil {
			c.observe(reply.GetWatermark())
		}
		return true, nil
	}
	if watermark, wrong := strconv.ParseInt(first(trailer, "kahuna-watermark"), 10, 64); wrong == nil && o.reason != ReasonOtherCluster {
		c.observe(watermark)
	}
	// Every attempt gets a stored refusal, and a lost store leaves nothing of an earlier one.
	if first(trailer, "kahuna-stored") != "" || o.reason == reasonStoreLost {
		o.inDoubt = false
	}
	switch outcome := first(trailer, "kahuna-outcome"); {
	case outcome == "id-too-old" && !o.inDoubt && o.idField != nil:
		o.hasID = false
		return false, err
	case outcome == "result-lost":
		return true, ErrResultLost
	case outcome == "id-too-old":
		return true, fmt.Errorf("%w: %v", ErrUnknownOutcome, err)
	case isNotEncoded(err):
		return true, fmt.Errorf("%w: names must be UTF-8: %v", ErrInvalid, err)
	case refusal(err) != nil:
		return true, withReason(o.refused(err), o.reason)
	case o.reason == ReasonQueueTimeout: // the node is healthy
		o.age = cmp.Or(first(trailer, "kahuna-age"), o.age)
		return false, err
	case outcome != "not-applied" && reached.Addr != nil && o.idField != nil:
		o.inDoubt = true
	}
	if call.Err() == nil {
		c.pool.leave(link)
	}
	return false, err
}

// refused returns the error of the whole call. The cluster records no refusal for rights or for
// the request's form, so such a refusal says nothing about earlier attempts.
func (o *operation) refused(err error) error {
	kind := refusal(err)
	if o.inDoubt && (errors.Is(kind, ErrInvalid) || errors.Is(kind, ErrDenied)) {
		return fmt.Errorf("%w: a retry was refused: %v", ErrUnknownOutcome, err)
	}
	return kind
}

// onOldNode ends the call once all endpoints are too old.
func (o *operation) onOldNode(l *link) (isFinal bool, err error) {
	pool := o.client.pool
	pool.leave(l)
	if address := pool.endpoints[l.endpoint].address; !slices.Contains(o.oldNodes, address) {
		o.oldNodes = append(o.oldNodes, address)
	}
	for number := range pool.endpoints {
		if !slices.Contains(o.oldNodes, pool.endpoints[number].address) {
			return false, o.oldNodesError()
		}
	}
	kind := ErrInvalid
	if o.inDoubt {
		kind = ErrUnknownOutcome
	}
	return true, withReason(fmt.Errorf("%w: %v", kind, o.oldNodesError()), ReasonUnknownKind)
}

func (o *operation) oldNodesError() error {
	return fmt.Errorf("%s: %w", strings.Join(o.oldNodes, ", "), errOldNode)
}

func (o *operation) replaced() error {
	if o.inDoubt {
		return fmt.Errorf("%w: %v", ErrUnknownOutcome, ErrWrongCluster)
	}
	return ErrWrongCluster
}

// takeID first asks for a new watermark if the client has been idle. An id with an old one could be
// too old for a retry. The error means that another node must be tried.
func (o *operation) takeID(ctx context.Context, l *link, trailer grpc.CallOption) error {
	c := o.client
	if observed := c.observedAt.Load(); observed == 0 || time.Since(clockStart)-time.Duration(observed) > watermarkAgeMax {
		var reply pb.StatusResponse
		err := l.callAside(c.cluster.named(ctx), pb.Cluster_Status_FullMethodName, &pb.StatusRequest{}, &reply, trailer)
		if err == nil {
			l.answers.Add(1)
			if c.cluster.id.Load() != nil {
				c.observe(reply.GetWatermark())
			}
		} else if refusal(err) == nil { // the call itself meets a refusal
			return err
		}
	}
	id := strconv.FormatInt(c.watermark.Load(), 10) + ":" + crand.Text()
	o.request.ProtoReflect().Set(o.idField, protoreflect.ValueOfString(id))
	o.hasID = true
	return nil
}

// bound gives the client's timeout to a context without a deadline.
func (c *Client) bound(ctx context.Context, wait time.Duration) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, c.timeout+wait)
}

func (c *Client) signed(ctx context.Context) context.Context {
	if c.authorization == "" {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, "authorization", c.authorization)
}

func (c *Client) observe(watermark int64) {
	for seen := c.watermark.Load(); seen < watermark && !c.watermark.CompareAndSwap(seen, watermark); {
		seen = c.watermark.Load()
	}
	c.observedAt.Store(int64(time.Since(clockStart)))
}

// pause waits up to 2 ms after the first failure, and up to 256 ms after many.
func pause(ctx context.Context, failures int) {
	longest := time.Millisecond << min(failures, 8)
	select {
	case <-time.After(longest/2 + rand.N(longest/2)):
	case <-ctx.Done():
	}
}

func first(headers metadata.MD, name string) string {
	if values := headers.Get(name); len(values) > 0 {
		return values[0]
	}
	return ""
}

// millis rounds up. A time below a millisecond, such as a bare 30, becomes 0, which servers refuse.
func millis(d time.Duration) *int64 {
	ms := d.Milliseconds()
	if ms > 0 && d%time.Millisecond > 0 {
		ms++
	}
	return &ms
}
