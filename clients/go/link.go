package kahuna

import (
	"context"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	health "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
)

// Silence is counted in ticks, so a pause of this process counts as one tick.
const (
	tick            = 100 * time.Millisecond
	waitTicksToPing = 3 // a link for short calls is pinged after one
	ticksToAnswer   = 2
	lagTicksMax     = 10
	spareTicksMax   = 16              // between two spares
	connectTimeout  = 5 * time.Second // for each address; the lookup of a name may take longer

	// A ping waits behind a large request or answer on a slow link, so their bytes count as signs of
	// life. A node that receives such a request sends a few bytes in each tick.
	largeRequestBytes = 8 << 10
	slowBytesPerTick  = 1 << 10
)

// link is one connection. ../README.md has the rules by which the client leaves a silent one.
type link struct {
	conn        *grpc.ClientConn
	endpoint    int
	forWaits    bool
	opened      time.Time
	check       *nodeCheck
	answers     atomic.Int64
	received    atomic.Int64    // bytes
	largeCalls  atomic.Int64    // that are open
	slowBytesAt atomic.Int64    // when bytes have last arrived in place of a ping's answer, since clockStart
	inUse       context.Context // its end ends the calls
	end         context.CancelFunc

	// The pool's mutex guards these.
	calls                  int
	isMonitored, isRetired bool
}

// callAside makes a call as a stream, so the program's unary interceptors do not see it.
func (l *link) callAside(ctx context.Context, method string, request, reply any, options ...grpc.CallOption) error {
	stream, err := l.conn.NewStream(ctx, &grpc.StreamDesc{}, method, options...)
	if err != nil {
		return err
	}
	_ = stream.SendMsg(request) // RecvMsg reports a failure
	return stream.RecvMsg(reply)
}

// ping reports whether a node has answered. gRPC's own pings are at least 10 seconds apart, and end
// at a proxy.
func (l *link) ping(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	err := l.callAside(ctx, health.Health_Check_FullMethodName, &health.HealthCheckRequest{Service: "liveness"}, &health.HealthCheckResponse{})
	switch status.Code(err) {
	case codes.Unavailable, codes.DeadlineExceeded, codes.Canceled:
		return false
	}
	l.answers.Add(1)
	return true
}

// monitor runs while the link has calls.
func (p *pool) monitor(l *link) {
	for lag, quiet := 0, 0; ; {
		seen := l.answers.Load()
		if seen > 0 { // a new link is pinged at once
			time.Sleep(tick)
		}
		if !p.keepsMonitor(l) {
			return
		}
		if l.answers.Load() != seen {
			lag, quiet = 0, 0
			continue
		}
		if quiet++; l.forWaits && seen > 0 && quiet < waitTicksToPing {
			continue
		}
		ticks, isInUse := p.awaitAnswer(l, seen, lag)
		if !isInUse {
			return
		}
		lag, quiet = min(ticks, lagTicksMax), 0
	}
}

// awaitAnswer pings a quiet link, and replaces it if a spare answers first. It returns the whole
// ticks that the ping took; lag is that number for the previous ping.
func (p *pool) awaitAnswer(l *link, seen int64, lag int) (ticks int, isInUse bool) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	answered := make(chan *link)
	for spares, due, received := 0, ticksToAnswer+lag, l.received.Load(); ; {
		if ticks%spareTicksMax == 0 {
			go l.ping(l.inUse)
		}
		time.Sleep(tick)
		if isInUse = p.keepsMonitor(l); !isInUse || l.answers.Load() != seen {
			return ticks, isInUse
		}
		more := l.received.Load() - received
		if received += more; seen > 0 && (more >= slowBytesPerTick || more > 0 && l.largeCalls.Load() > 0) {
			l.slowBytesAt.Store(int64(time.Since(clockStart)))
			due = ticks + lagTicksMax // a lost packet stalls such a link for long
		}
		select {
		case spare := <-answered:
			p.replace(l, spare)
			return ticks, false
		default:
		}
		if ticks++; ticks >= due && p.mayMove() {
			due = ticks + min(max(1, 1<<min(spares, 8)/2), spareTicksMax)
			spares++
			go p.trySpare(ctx, (l.endpoint+spares)%len(p.endpoints), l.forWaits, answered)
		}
	}
}

func (p *pool) trySpare(ctx context.Context, endpoint int, forWaits bool, answered chan<- *link) {
	spare, err := p.dial(endpoint, forWaits)
	if err != nil {
		return
	}
	if spare.ping(ctx) {
		select {
		case answered <- spare:
			return
		case <-ctx.Done():
		}
	}
	_ = spare.conn.Close()
}
