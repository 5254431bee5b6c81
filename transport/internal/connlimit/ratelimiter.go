package connlimit

import (
	"container/list"
	"context"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"
)

// Client is the subject of a rate limit: an identity, or else the address of an anonymous client.
type Client struct {
	Issuer, Subject string
	Address         netip.Addr // as returned by ClientAddress
}

// Rates are the limits of one client. Zero means no limit.
type Rates struct {
	Requests int // per second
	Sockets  int // open at the same time
	Messages int // per second, over all sockets
}

const (
	// burstSeconds is how many seconds' worth of requests or messages a client may use at once.
	burstSeconds = 2
	// failureBurstSeconds is the same for failed authentications.
	failureBurstSeconds = 5
	// signInBurstSeconds is the same for sign-ins.
	signInBurstSeconds = 10
	// maxIdleClients limits the tracked clients that have no socket. At the limit, the least recently
	// seen one is forgotten, which refills its buckets but never affects another client.
	maxIdleClients = 1 << 16
	// forgetAfter is long enough for any bucket to refill.
	forgetAfter    = longestSeconds * time.Second
	longestSeconds = max(burstSeconds, failureBurstSeconds, signInBurstSeconds)
)

// RateLimiter keeps token buckets and a socket count for each client. The zero value is ready to use,
// and it is safe for concurrent use. All calls for a client must pass the same limits.
type RateLimiter struct {
	mu      sync.Mutex // guards the following fields and all clientStates
	clients map[Client]*clientState
	idle    list.List // of *clientState without a socket, most recently seen first
}

type clientState struct {
	client             Client
	requests, messages *rate.Limiter // nil until first used
	sockets            int
	sessions           map[uint64]int // the number of sockets with each session; has no zero entries
	seen               time.Time
	element            *list.Element // nil while the client has sockets
}

func (l *RateLimiter) stateLocked(client Client, now time.Time) *clientState {
	s := l.clients[client]
	if s == nil {
		l.forgetLocked(now)
		if l.clients == nil {
			l.clients = make(map[Client]*clientState)
		}
		s = &clientState{client: client}
		l.clients[client], s.element = s, l.idle.PushFront(s)
	} else if s.element != nil {
		l.idle.MoveToFront(s.element)
	}
	s.seen = now
	return s
}

// forgetLocked makes room for a new client.
func (l *RateLimiter) forgetLocked(now time.Time) {
	for l.idle.Len() > 0 {
		oldest, _ := l.idle.Back().Value.(*clientState)
		if l.idle.Len() < maxIdleClients && now.Sub(oldest.seen) < forgetAfter {
			return
		}
		l.idle.Remove(oldest.element)
		delete(l.clients, oldest.client)
	}
}

// AllowRequest reports whether the client may send a request now, and counts it if so.
func (l *RateLimiter) AllowRequest(client Client, limits Rates) bool {
	return limits.Requests == 0 || l.allow(client, limits.Requests, burstSeconds)
}

// AllowSignIn is like AllowRequest with a larger burst. A limiter must be used for only one of the two.
func (l *RateLimiter) AllowSignIn(client Client, perSecond int) bool {
	return perSecond == 0 || l.allow(client, perSecond, signInBurstSeconds)
}

func (l *RateLimiter) allow(client Client, perSecond, seconds int) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	s := l.stateLocked(client, now)
	if s.requests == nil {
		s.requests = rate.NewLimiter(rate.Limit(perSecond), perSecond*seconds)
	}
	return s.requests.AllowN(now, 1)
}

// OpenSocket reserves one of the client's sockets, or returns nil if it has too many. The caller
// must release the slot. delayed is called for each message that has to wait.
//
// session identifies the socket's session, or is 0. A socket that resumes a session needs a slot before
// the old connection's is released, so it may exceed the limit. The key of a session proves nothing
// about the object that the socket will reach, so such sockets have the same limit once more.
func (l *RateLimiter) OpenSocket(client Client, limits Rates, session uint64, delayed func()) *SocketSlot {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.stateLocked(client, time.Now())
	limit := limits.Sockets
	if s.sessions[session] > 0 {
		limit *= 2
	}
	if limit > 0 && s.sockets >= limit {
		return nil
	}
	if session != 0 {
		if s.sessions == nil {
			s.sessions = make(map[uint64]int)
		}
		s.sessions[session]++
	}
	if s.sockets++; s.element != nil {
		l.idle.Remove(s.element)
		s.element = nil
	}
	if s.messages == nil && limits.Messages > 0 {
		s.messages = rate.NewLimiter(rate.Limit(limits.Messages), limits.Messages*burstSeconds)
	}
	slot := &SocketSlot{limiter: l, state: s, session: session, messages: s.messages, delayed: delayed}
	slot.references.Store(1)
	return slot
}

// SocketSlot counts one socket against its client's limits. A nil *SocketSlot has no limits.
type SocketSlot struct {
	limiter    *RateLimiter
	state      *clientState
	session    uint64
	messages   *rate.Limiter // may be nil
	delayed    func()
	references atomic.Int32
}

type socketSlotKey struct{}

// WithSocketSlot returns the context for a handshake that holds slot.
func WithSocketSlot(ctx context.Context, slot *SocketSlot) context.Context {
	return context.WithValue(ctx, socketSlotKey{}, slot)
}

// RetainSocketSlot returns the slot in ctx, or nil. The slot stays reserved until the caller has
// released it too.
func RetainSocketSlot(ctx context.Context) *SocketSlot {
	slot, _ := ctx.Value(socketSlotKey{}).(*SocketSlot)
	if slot != nil {
		slot.references.Add(1)
	}
	return slot
}

// Release frees the slot once all its holders have called Release.
func (s *SocketSlot) Release() {
	if s == nil || s.references.Add(-1) > 0 {
		return
	}
	l := s.limiter
	l.mu.Lock()
	defer l.mu.Unlock()
	if s.state.sessions[s.session] > 1 {
		s.state.sessions[s.session]--
	} else {
		delete(s.state.sessions, s.session)
	}
	if s.state.sockets--; s.state.sockets == 0 {
		s.state.seen = time.Now()
		l.forgetLocked(s.state.seen)
		s.state.element = l.idle.PushFront(s.state)
	}
}

// ReserveMessage counts a message, and returns how long the socket must wait before it delivers it.
func (s *SocketSlot) ReserveMessage() time.Duration {
	if s == nil || s.messages == nil {
		return 0
	}
	wait := s.messages.Reserve().Delay()
	if wait > 0 {
		s.delayed()
	}
	return wait
}

// DefaultFailureRate is the usual limit on failed authentications per second and address.
const DefaultFailureRate = 10

// FailureLimiter limits failed authentications by client address. The zero value is ready to use.
type FailureLimiter struct {
	failures RateLimiter
}

// Record counts a failure of an address that may have perSecond of them.
func (f *FailureLimiter) Record(address netip.Addr, perSecond int) {
	f.failures.allow(Client{Address: ClientAddress(address)}, perSecond, failureBurstSeconds)
}

// Exceeded reports whether an address has no failure left for now.
func (f *FailureLimiter) Exceeded(address netip.Addr) bool {
	l := &f.failures
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.clients[Client{Address: ClientAddress(address)}]
	return s != nil && s.requests.Tokens() < 1
}
