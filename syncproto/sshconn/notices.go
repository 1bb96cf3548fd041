package sshconn

import (
	"maps"
	"net"
	"sync"
	"time"

	"resonate/pkg/timers"
)

const (
	noticeFirstPause = time.Minute
	noticeMaxPause   = time.Hour
	maxNotices       = 1024
)

// noticeKey is what a log line is about: a party and a kind of event.
type noticeKey struct{ who, what string }

type notice struct {
	next  time.Time
	pause timers.Backoff
}

// notices rate-limits repeated log lines. It allows the first, then one after a minute, two, four, and so on up to an
// hour. It remembers a limited number of parties and logs nothing for further ones, so that strangers cannot fill the
// disk. The zero value is ready to use, and safe for concurrent use.
type notices struct {
	mu   sync.Mutex
	seen map[noticeKey]notice
}

func (n *notices) due(who, what string, now time.Time) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	key := noticeKey{who, what}
	have, ok := n.seen[key]
	if ok && now.Before(have.next) {
		return false
	}
	if !ok && len(n.seen) >= maxNotices {
		// Forget events that have not recurred for one more pause after they became due.
		maps.DeleteFunc(n.seen, func(_ noticeKey, old notice) bool { return now.After(old.next.Add(old.pause.Last())) })
		if len(n.seen) >= maxNotices {
			return false
		}
	}
	if n.seen == nil {
		n.seen = make(map[noticeKey]notice)
	}
	have.next = now.Add(have.pause.Next(noticeFirstPause, noticeMaxPause))
	n.seen[key] = have
	return true
}

// first reports whether this is the first such event since the party's last success. It is for events that repeat while
// a peer is away, so that the log's disk can sleep.
func (n *notices) first(who, what string) bool {
	n.mu.Lock()
	_, repeated := n.seen[noticeKey{who, what}]
	n.mu.Unlock()
	return n.due(who, what, time.Now()) && !repeated
}

// dueFor is due for the host of a remote address, now.
func (n *notices) dueFor(remote net.Addr, what string) bool {
	host, _, _ := net.SplitHostPort(remote.String())
	return n.due(host, what, time.Now())
}

// forget resets the limits for a party after a success, so that its next event is logged.
func (n *notices) forget(who string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	maps.DeleteFunc(n.seen, func(key noticeKey, _ notice) bool { return key.who == who })
}
