package control

import (
	"context"
	"time"
)

// A Syncer can make one pass: sync with its peers once, in both directions.
type Syncer interface {
	// Sync returns when each peer is in sync or was given up. With addresses, it connects to these and waits only for
	// them. At the deadline of ctx it gives up the rest, and returns the result without an error.
	Sync(ctx context.Context, addresses []string) ([]PeerSync, error)
}

// A PeerSync is the result of a pass for one peer.
type PeerSync struct {
	Name    string `json:"name"` // "" if it was never reached
	Address string `json:"address"`
	InSync  bool   `json:"in_sync"`
	Cause   string `json:"cause,omitempty"` // why it is not in sync
	// Optional is set for a peer that is not connected and that this node cannot dial.
	Optional bool `json:"optional,omitempty"`
	// Details is nil if the peer was never reached. Files can differ although InSync is set: what the modes, the rules
	// and the disks leave out is no failure.
	Details *PassDetails `json:"details,omitempty"`
}

// PassDetails say what a pass has left different on its two sides, and what it has merged.
type PassDetails struct {
	Here  *PassSide `json:"here"`
	There *PassSide `json:"there"` // nil if the peer did not report it
}

// MaxPassList is the most items in a list of a PassSide.
const MaxPassList = 100

// A PassTarget follows the files that a node has to receive in a pass with one peer. Until it is called with fix, those
// are all that are on their way. From then on they are those that the peer had by that time.
type PassTarget func(ctx context.Context, fix bool) (Arrivals, error)

// Arrivals is the state of a PassTarget.
type Arrivals struct {
	Fixed    bool   // the peer has announced all of the target
	Left     int    // its paths that have neither arrived nor been reported
	Fetching bool   // one of those is being fetched or written
	Problem  string // why the first of the reported ones has not arrived
	Busy     bool   // the folder has changed since the target was fixed

	Unconcerned bool // the peer leaves out all that is held or blocked here
}

// A PassSide is the state of one folder after a pass. The More fields count what the lists leave out.
type PassSide struct {
	Differences     []PassDifference `json:"differences"`
	DifferencesMore int              `json:"differences_more"`
	Ignored         int              `json:"ignored"`                // synced files that this side ignores
	NotSelected     int              `json:"not_selected,omitempty"` // those of Ignored that it has not selected
	NotDownloaded   int              `json:"not_downloaded"`         // synced files that it fetches only on demand
	Merged          []PassMerge      `json:"merged"`
	MergedMore      int              `json:"merged_more"`
}

// A PassDifference is a path that differs because of one side. A directory stands for its contents.
type PassDifference struct {
	Path string `json:"path"`
	// Kind is "refused" (the disk cannot store it), "held" (a local change is not sent), "not applied" (a send-only
	// node does not take the peer's change) or "problem".
	Kind  string `json:"kind"`
	Cause string `json:"cause"`
}

// A PassMerge is a text in which one side has merged the edits of two nodes.
type PassMerge struct {
	Path string `json:"path"`
}

// MarshalJSON adds "path_base64" for text that is not UTF-8.
func (d PassDifference) MarshalJSON() ([]byte, error) {
	type plain PassDifference
	return marshalNames(plain(d), named{"path", &d.Path})
}

// UnmarshalJSON implements json.Unmarshaler.
func (d *PassDifference) UnmarshalJSON(data []byte) error {
	type plain PassDifference
	return unmarshalNames(data, (*plain)(d), named{"path", &d.Path})
}

// MarshalJSON adds "path_base64" for text that is not UTF-8.
func (m PassMerge) MarshalJSON() ([]byte, error) {
	type plain PassMerge
	return marshalNames(plain(m), named{"path", &m.Path})
}

// UnmarshalJSON implements json.Unmarshaler.
func (m *PassMerge) UnmarshalJSON(data []byte) error {
	type plain PassMerge
	return unmarshalNames(data, (*plain)(m), named{"path", &m.Path})
}

// Shorten cuts both lists to at most n items each, and counts the rest.
func (s *PassSide) Shorten(n int) {
	s.DifferencesMore += max(0, len(s.Differences)-n)
	s.MergedMore += max(0, len(s.Merged)-n)
	s.Differences = notNil(s.Differences[:min(n, len(s.Differences))])
	s.Merged = notNil(s.Merged[:min(n, len(s.Merged))])
}

func (s *server) sync(ctx context.Context, addresses []string, timeout string) ([]PeerSync, error) {
	if d, err := time.ParseDuration(timeout); err == nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, d)
		defer cancel()
	}
	return s.Sync(ctx, addresses)
}
