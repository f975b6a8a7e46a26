package kahuna

import (
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
)

const (
	// A node allows 1,000 calls on a connection, and nginx 128. gRPC holds further calls back.
	waitsPerLink = 100
	// A wait takes memory at its node, so the endpoints take turns after so many.
	waitsPerTurn = 500
	avoidedFor   = 5 * time.Second
	redialAfter  = time.Second
	// The client leaves silent links at most movesMax times in movesPeriod. Links that it leaves
	// within oneMove count as one time.
	movesMax    = 3
	movesPeriod = 10 * time.Second
	oneMove     = 4 * tick
)

type endpoint struct {
	address  string
	waits    int
	failedAt time.Time
}

func (e *endpoint) isAvoided() bool { return time.Since(e.failedAt) < avoidedFor }

// pool gives each attempt a link. Watches and other waits have links of their own, so they never
// hold back a short call such as a renewal.
type pool struct {
	options []grpc.DialOption

	mutex     sync.Mutex
	endpoints []endpoint
	current   int // the endpoint that gets the next short call
	links     []*link
	moves     [movesMax]time.Time // the newest first
	isClosed  bool
}

// dial returns a link that connects at its first call.
func (p *pool) dial(endpoint int, forWaits bool) (*link, error) {
	l := &link{check: &nodeCheck{running: make(chan struct{}, 1)}, endpoint: endpoint, forWaits: forWaits, opened: time.Now()}
	options := slices.Concat(dialerFor(p.endpoints[endpoint].address, &l.received), p.options,
		[]grpc.DialOption{grpc.WithStatsHandler(l.check), grpc.WithPerRPCCredentials(l.check)})
	var err error
	l.conn, err = grpc.NewClient("passthrough:///"+p.endpoints[endpoint].address, options...)
	l.inUse, l.end = context.WithCancel(context.Background())
	return l, err
}

// acquire returns a link, which the caller must release.
func (p *pool) acquire(forWaits bool) (*link, error) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if p.isClosed {
		return nil, ErrClosed
	}
	endpoint := p.current
	if forWaits {
		endpoint = p.leastWaitedAt()
	}
	l := p.withRoom(endpoint, forWaits)
	if l == nil {
		var err error
		if l, err = p.dial(endpoint, forWaits); err != nil {
			return nil, err
		}
		p.links = append(p.links, l)
	}
	p.count(l, 1)
	return l, nil
}

func (p *pool) release(l *link) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	p.count(l, -1)
}

// leave sends later attempts elsewhere, after one has failed on this link.
func (p *pool) leave(l *link) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if l.isRetired {
		return
	}
	count := len(p.endpoints)
	// A single endpoint may be a load balancer, which gives a new connection another node.
	l.isRetired = count == 1 && time.Since(l.opened) > redialAfter
	p.endpoints[l.endpoint].failedAt = time.Now()
	if p.current != l.endpoint {
		return
	}
	p.current = (l.endpoint + 1) % count
	for step := 1; step < count; step++ {
		if next := (l.endpoint + step) % count; !p.endpoints[next].isAvoided() {
			p.current = next
			return
		}
	}
}

func (p *pool) mayMove() bool {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	return time.Since(p.moves[0]) < oneMove || time.Since(p.moves[movesMax-1]) >= movesPeriod
}

// replace ends the calls of a silent link. Their next attempts find the spare.
func (p *pool) replace(silent, spare *link) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if time.Since(p.moves[0]) >= oneMove {
		copy(p.moves[1:], p.moves[:])
		p.moves[0] = time.Now()
	}
	p.endpoints[silent.endpoint].failedAt = time.Now()
	if p.current == silent.endpoint {
		p.current = spare.endpoint
	}
	p.remove(silent)
	p.links = append(p.links, spare)
	p.count(spare, 0) // its monitor closes it if no call needs it
}

// keepsMonitor reports whether the link has calls. It closes an idle link unless the next call would take it.
func (p *pool) keepsMonitor(l *link) bool {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	l.isMonitored = l.calls > 0 && !p.isClosed
	if !l.isMonitored && (p.isClosed || p.withRoom(l.endpoint, l.forWaits) != l) {
		p.remove(l)
	}
	return l.isMonitored
}

func (p *pool) close() {
	p.mutex.Lock()
	links := p.links
	p.links, p.isClosed = nil, true
	p.mutex.Unlock()
	for _, each := range links {
		_ = each.conn.Close()
	}
}

// The callers of the remaining methods hold the mutex.

func (p *pool) count(l *link, calls int) {
	l.calls += calls
	if l.forWaits {
		p.endpoints[l.endpoint].waits += calls
	}
	if !l.isMonitored {
		l.isMonitored = true
		go p.monitor(l)
	}
}

func (p *pool) leastWaitedAt() int {
	best := p.current
	for number := range p.endpoints {
		if e := &p.endpoints[number]; e.waits/waitsPerTurn < p.endpoints[best].waits/waitsPerTurn && !e.isAvoided() {
			best = number
		}
	}
	return best
}

func (p *pool) withRoom(endpoint int, forWaits bool) *link {
	for _, l := range p.links {
		if l.endpoint == endpoint && l.forWaits == forWaits && !l.isRetired && (!forWaits || l.calls < waitsPerLink) {
			return l
		}
	}
	return nil
}

func (p *pool) remove(l *link) {
	l.isRetired = true
	p.links = slices.DeleteFunc(p.links, func(each *link) bool { return each == l })
	l.end()
	go l.conn.Close() // it may wait for a socket that takes nothing
}
