package node

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"resonate/pkg/fs/durable"
	"resonate/pkg/timers"
	"resonate/syncproto/sshconn"
)

// lastSeen records when each member was last connected, across restarts. It is safe for concurrent use.
type lastSeen struct {
	path string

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

// loadSeen reads the file of an earlier run. It ignores a missing or unreadable file.
func loadSeen(path string) (*lastSeen, error) {
	s := &lastSeen{path: path, last: make(map[string]time.Time)}
	text, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read when members were last seen: %w", err)
	}
	s.parse(text)
	return s, nil
}

// parse ignores unknown lines.
func (s *lastSeen) parse(text []byte) {
	lines := bufio.NewScanner(bytes.NewReader(text))
	for lines.Scan() && len(s.last) < maxSeen {
		id, when, _ := strings.Cut(lines.Text(), " ")
		if at, err := time.Parse(time.RFC3339, when); err == nil {
			s.last[id] = at
		}
	}
}

func (s *lastSeen) text() []byte {
	ids := slices.SortedFunc(maps.Keys(s.last), func(a, b string) int { return s.last[b].Compare(s.last[a]) })
	var b bytes.Buffer
	for _, id := range ids[:min(len(ids), maxSeen)] {
		fmt.Fprintln(&b, id, s.last[id].UTC().Format(time.RFC3339))
	}
	return b.Bytes()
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
	return durable.ReplaceFile(s.path, s.text())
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
