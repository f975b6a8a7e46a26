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
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	pb "kahuna/api/v1"
)

// After so long without an answer or moving bytes, a copy of the request goes to another node. It
// doubles with each such copy.
const attemptTimeout = 2 * time.Second

// A write that was refused is not sent again in the last fifth of its timeout, or in this last part
// if it is shorter. The answer could come too late, and turn the refusal into an unknown outcome.
const marginMax = time.Second

// Replies are stored for 15 seconds. So an id with such a watermark outlasts the default timeout.
const watermarkAgeMax = 5 * time.Second

var clockStart = time.Now()

type response interface {
	proto.Message
	GetWatermark() int64
}

// operation is one call over all its attempts.
type operation struct {
	client     *Client
	method     string
	request    proto.Message
	idField    protoreflect.FieldDescriptor // nil: the call only reads, or has its id already
	wait       time.Duration                // for which the server may keep the request
	hasID      bool                         // idField is set
	mayHaveRun bool                         // a copy of a write has ended without a refusal
	copies     openCopies
	reason     Reason   // of the last attempt
	age        string   // its place in a queue
	oldNodes   []string // the endpoints that have failed the nodeCheck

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

func (o *operation) inDoubt() bool {
	return o.mayHaveRun || o.idField != nil && o.copies.areOpen()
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
	defer o.copies.drop()
	deadline, _ := usual.Deadline()
	lastSend := deadline.Add(-min(deadline.Sub(began)/5, marginMax))
	last, reason, idleMax := errors.New("the call was not sent"), Reason(""), attemptTimeout
	for attempts := 0; ctx.Err() == nil && lifetime.Err() == nil; attempts++ {
		rounds := attempts / len(c.pool.endpoints)
		isFinal, err := o.attempt(ctx, reply, idleMax+o.wait+extra)
		if isFinal {
			return err
		}
		if errors.Is(err, errUnanswered) {
			idleMax *= 2
		}
		if ctx.Err() == nil || attempts == 0 {
			last, reason = err, o.reason
		}
		// No node has begun the work that the extra time is for.
		if usual.Err() != nil && !o.inDoubt() || isScript && !o.isLarge.Load() && time.Since(began)+o.wait > c.timeout {
			ctx = usual
		}
		hasQueued := o.reason == ReasonQueueTimeout
		if rounds > 0 && !hasQueued {
			pause(ctx, rounds)
		}
		if (o.idField != nil || hasQueued) && !o.mayHaveRun && time.Now().After(lastSend) {
			if done := o.collect(ctx); done != nil {
				_, err = o.judge(ctx, done, reply)
				return err
			}
			if !o.mayHaveRun {
				break
			}
		}
	}
	if lacksHTTP2(last) {
		last = fmt.Errorf("%v; the endpoints must be the nodes' --http addresses, with TLS only if they have it", last)
	}
	if len(o.oldNodes) > 0 && !errors.Is(last, errOldNode) {
		last = fmt.Errorf("%v; %w", last, o.oldNodesError())
	}
	cause := cmp.Or(context.Cause(ctx), context.DeadlineExceeded)
	if lifetime.Err() != nil {
		cause = ErrClosed
	}
	if !o.inDoubt() {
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

func (o *operation) attempt(call context.Context, reply response, idleMax time.Duration) (isFinal bool, err error) {
	c := o.client
	o.reason = ""
	link, err := c.pool.acquire(o.wait > 0)
	if err != nil {
		return false, err
	}
	ctx, end := alsoEndedBy(c.signed(call), link.inUse)
	if o.age != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, "kahuna-age", o.age)
	}
	if o.usual != nil {
		go o.whileAnswered(ctx, end, link)
	}
	if unsent := o.prepare(ctx, link, idleMax); unsent.err != nil {
		defer c.pool.release(link)
		defer end()
		if errors.Is(unsent.err, errOldNode) {
			return o.onOldNode(link)
		}
		return o.judge(call, &unsent, reply)
	}
	ended := o.await(o.send(ctx, end, link, reply), idleMax)
	if ended == nil {
		c.pool.leave(link)
		return false, errUnanswered
	}
	return o.judge(call, ended, reply)
}

// prepare checks the node, and gives a write its id. The result has an error if the request cannot be sent.
func (o *operation) prepare(ctx context.Context, l *link, timeout time.Duration) requestCopy {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	unsent := requestCopy{link: l}
	if o.method != pb.Cluster_Status_FullMethodName {
		if unsent.err = l.checkNode(ctx); unsent.err == nil {
			unsent.err = o.client.cluster.learn(ctx, l)
		}
	}
	if unsent.err == nil && o.idField != nil && !o.hasID {
		unsent.err = o.takeID(ctx, l, grpc.Trailer(&unsent.trailer))
	}
	return unsent
}

// judge reads the end of a copy. After a success `reply` has its answer.
func (o *operation) judge(call context.Context, ended *requestCopy, reply response) (isFinal bool, err error) {
	c, link, trailer, err := o.client, ended.link, ended.trailer, ended.err
	o.reason = reasonIn(trailer)
	if err == nil || first(trailer, "kahuna-outcome") != "" {
		link.answers.Add(1)
		if c.cluster.isReplaced(o.reason) {
			c.pool.leave(link)
			return true, o.replaced()
		}
	}
	if err == nil {
		if o.copies.drop(); ended.reply != reply {
			proto.Reset(reply)
			proto.Merge(reply, ended.reply)
		}
		if o.method != pb.Cluster_Status_FullMethodName {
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
		o.mayHaveRun = false
		o.copies.drop()
	}
	switch outcome := first(trailer, "kahuna-outcome"); {
	case outcome == "id-too-old" && !o.inDoubt() && o.idField != nil:
		o.hasID = false
		return false, err
	case outcome == "result-lost":
		return true, ErrResultLost
	case outcome == "id-too-old":
		return true, fmt.Errorf("%w: %v", ErrUnknownOutcome, err)
	case isNotEncoded(err):
		return true, fmt.Errorf("%w: names must be UTF-8: %v", ErrInvalid, err)
	case refusal(err) != nil:
		return true, withReason(withThrown(o.refused(err), trailer), o.reason)
	case o.reason == ReasonQueueTimeout: // the node is healthy
		o.age = cmp.Or(first(trailer, "kahuna-age"), o.age)
		return false, err
	case ended.mayHaveRun() && o.idField != nil:
		o.mayHaveRun = true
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
	if o.inDoubt() && (errors.Is(kind, ErrInvalid) || errors.Is(kind, ErrDenied)) {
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
	if o.inDoubt() {
		kind = ErrUnknownOutcome
	}
	return true, withReason(fmt.Errorf("%w: %v", kind, o.oldNodesError()), ReasonUnknownKind)
}

func (o *operation) oldNodesError() error {
	return fmt.Errorf("%s: %w", strings.Join(o.oldNodes, ", "), errOldNode)
}

func (o *operation) replaced() error {
	if o.inDoubt() {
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
