package sshconn

import (
	"context"
	"maps"
	"net"
	"sync"
	"time"
)

const (
	// maxSetUps is how many sessions a process sets up with one host at a time. A machine with many folders would else
	// start so many handshakes that, on a slow processor, all of them time out.
	maxSetUps = 4
	// failureAge is how long a failed dial is remembered. It exceeds the longest pause of a dialler.
	failureAge = time.Minute
)

// sharedDials makes the endpoints of a process dial like one. They take turns at each host, so one that is slow or away
// delays no other host. And a failed TCP connection counts as the attempt of all diallers that were about to try the
// same address, so an absent machine is dialled about as often as for one folder.
//
// A nil *sharedDials shares nothing. It is safe for concurrent use.
type sharedDials struct {
	mu       sync.Mutex
	hosts    map[string]*hostTurns
	failures map[string]*dialFailure // by HOST:PORT
}

type hostTurns struct {
	turns chan struct{} // semaphore
	users int           // that have a turn, or wait for one
}

// A dialFailure is the last attempt at an address.
type dialFailure struct {
	err   error
	at    time.Time
	wakes map[chan struct{}]bool // of the diallers that have been given err lately
}

// A retry says which failures of others a dialler takes for its own. The zero value takes none.
type retry struct {
	after time.Time     // those after this time
	wake  chan struct{} // is signalled if the address then answers another dialler

	routine bool // nothing has happened since the last attempt: see remoteAddresses
}

// enter waits for a turn at the host of an address. The caller must call leave when its attempt is over.
func (s *sharedDials) enter(ctx context.Context, addr Address) (leave func(), err error) {
	host, _, err := net.SplitHostPort(addr.Name)
	if s == nil || addr.Dial != nil || err != nil {
		return func() {}, nil
	}
	turns := s.countUser(host, 1)
	select {
	case turns <- struct{}{}:
		return func() {
			<-turns
			s.countUser(host, -1)
		}, nil
	case <-ctx.Done():
		s.countUser(host, -1)
		return nil, ctx.Err()
	}
}

// countUser adjusts the number of a host's users, and returns its semaphore.
func (s *sharedDials) countUser(host string, by int) chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.hosts == nil {
		s.hosts = make(map[string]*hostTurns)
	}
	h := s.hosts[host]
	if h == nil {
		h = &hostTurns{turns: make(chan struct{}, maxSetUps)}
		s.hosts[host] = h
	}
	if h.users += by; h.users == 0 {
		delete(s.hosts, host)
	}
	return h.turns
}

// open is Address.open, unless another dialler has just failed at the address.
func (s *sharedDials) open(ctx context.Context, addr Address, limit time.Duration, r retry) (net.Conn, error) {
	if s == nil || addr.Dial != nil {
		return addr.open(ctx, limit)
	}
	if err := s.failure(addr.Name, r); err != nil {
		return nil, err
	}
	conn, err := addr.open(ctx, limit)
	if err == nil || ctx.Err() == nil {
		s.note(addr.Name, err)
	}
	return conn, err
}

// failure returns the error of another dialler at an address, if r takes it.
func (s *sharedDials) failure(addr string, r retry) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	f := s.failures[addr]
	if f == nil || r.wake == nil || !f.at.After(r.after) {
		return nil
	}
	f.wakes[r.wake] = true
	return f.err
}

// note records the result of an attempt.
func (s *sharedDials) note(addr string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil {
		if s.failures == nil {
			s.failures = make(map[string]*dialFailure)
		}
		maps.DeleteFunc(s.failures, func(_ string, f *dialFailure) bool { return time.Since(f.at) > failureAge })
		s.failures[addr] = &dialFailure{err, time.Now(), make(map[chan struct{}]bool)}
	} else if f := s.failures[addr]; f != nil {
		delete(s.failures, addr)
		for wake := range f.wakes {
			signal(wake)
		}
	}
}
