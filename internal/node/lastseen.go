package node

import (
	"context"
	"maps"
	"net/url"
	"slices"
	"sync"
	"time"

	"resonate/internal/folder/statefile"
	"resonate/pkg/timers"
	"resonate/syncproto/sshconn"
)

// lastSeen records when each member was last connected, across restarts. It is safe for concurrent use.
type lastSeen struct {
	state string // the state directory

	mu      sync.Mutex
	last    map[string]time.Time // by the node's ID, and by the addressKey at which it was dialled
	written time.Time
	wrote   []string // the connected nodes at that time, sorted
	news    bool     // a node has been connected since
	old     bool     // see refresh
}

// The file is written when a peer connects or disconnects, and now and then while files change, in case this node is
// killed.
const (
	seenSoonest = time.Minute
	seenLatest  = time.Hour
	maxSeen     = 1024 // only the most recent nodes are kept
)

// loadSeen reads the file of an earlier run.
func loadSeen(state string) (*lastSeen, error) {
	s := &lastSeen{state: state, last: make(map[string]time.Time)}
	var id, when string
	return s, statefile.Seen.Scan(state, func() {
		if at, err := time.Parse(time.RFC3339, when); err == nil && len(s.last) < maxSeen {
			s.last[id] = at
		}
	}, &id, &when)
}

func (s *lastSeen) text() (text []byte) {
	ids := slices.SortedFunc(maps.Keys(s.last), func(a, b string) int { return s.last[b].Compare(s.last[a]) })
	for _, id := range ids[:min(len(ids), maxSeen)] {
		text = statefile.Seen.AppendLine(text, id, s.last[id].UTC().Format(time.RFC3339))
	}
	return text
}

// note records the connected nodes, and writes the file if that is due. At the end it writes any unsaved change.
func (s *lastSeen) note(peers []sshconn.PeerState, now time.Time, end bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	var connected []string
	for _, p := range peers {
		if p.Session != nil {
			id := shortID(p.ID).String()
			s.last[id], connected = now, append(connected, id)
			if slices.Contains(p.Addresses, p.Address) {
				s.last[addressKey(p.Address)] = now
			}
		}
	}
	slices.Sort(connected)
	s.news = s.news || len(connected) > 0
	passed, changed := now.Sub(s.written), !slices.Equal(connected, s.wrote)
	if due := end || changed && passed >= seenSoonest || s.old; !due || !s.news {
		return nil
	}
	s.written, s.wrote, s.news, s.old = now, connected, false, false
	return statefile.Seen.Write(s.state, s.text())
}

// refresh has note write the file once in seenLatest, but only after a change of the folder: at rest, the disk may
// sleep. It returns when ctx is done.
func (s *lastSeen) refresh(ctx context.Context, awaitChange func(ctx context.Context, since time.Time) error) error {
	for since := time.Now(); timers.Sleep(ctx, seenLatest) == nil; since = time.Now() {
		if awaitChange(ctx, since) == nil {
			s.mu.Lock()
			s.old = true
			s.mu.Unlock()
		}
	}
	return nil
}

// addressKey returns the key of an address. After a restart, it is unknown which node is there until it answers.
func addressKey(address string) string { return "@" + url.PathEscape(address) }

// at returns when a peer was last connected, or zero if that is unknown.
func (s *lastSeen) at(p sshconn.PeerState) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p.ID == (sshconn.NodeID{}) {
		return s.last[addressKey(p.Address)]
	}
	return s.last[shortID(p.ID).String()]
}
