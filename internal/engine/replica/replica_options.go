package replica

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/pkg/fs/safefs"
)

// Options configure a Replica. Dir, StateHome and Log must be set.
type Options struct {
	Dir       string
	Mode      Mode
	Partition Partition
	Witness   bool             // the node only votes on locks: it has no files, and Mode is Send
	Policy    reconcile.Policy // how conflicts are resolved
	Lazy      bool             // fetch a content only when a program reads it
	Site      string           // changes travel between sites through one node of each; "": no site
	CacheSize int64            // with Lazy: how many bytes of downloaded files to keep; 0: no limit
	KeepOwner bool             // keep owner and group, setuid and setgid bits, and capabilities; needs root
	Modes     folder.LocalModes
	Fresh     bool // forget the sync state, but delete no files
	OnePass   bool // the node was started for one pass, and ends with it: see WatchFolder
	// JoinsOnContact makes a new node join the folder of the first peer that knows other members, as if YieldTo had
	// been called. Its own files then give way to the folder's.
	JoinsOnContact bool
	LargeMove      func() // if not nil, it is called before a move that takes much memory; it must not block
	Version        string
	Burst          reconcile.Burst
	HistoryAge     time.Duration // how long the history keeps replaced and deleted files; 0: for ever
	HistorySize    int64         // how many bytes the history may take; 0: no limit
	DiskReserve    int64         // how many bytes of the disk the history leaves free
	// ScanInterval is the time between scans of the whole folder for changes that raise no event. 0 is
	// DefaultScanInterval, and a negative value turns these scans off.
	ScanInterval time.Duration
	StateHome    string // $XDG_STATE_HOME
	// ConfigHome is $XDG_CONFIG_HOME, or "". resonate's own files there are never synced.
	ConfigHome string
	RuntimeDir string                                       // $XDG_RUNTIME_DIR, or ""
	Network    func() (listen string, peers []control.Peer) // for the status; nil: none
	// Store, if not nil, describes the encrypted store for the status, or returns nil. It must not block.
	Store func() *control.Store
	// Met, if not nil, runs on its own goroutine for each accepted session. It must return when ctx ends.
	Met func(ctx context.Context, link Link)
	// Metered, if not nil, reports whether large downloads over a link are to wait. It is called concurrently. Call
	// RetryDownloads when a link is no longer metered.
	Metered func(Link) bool
	// Resumed, if not nil, is called when a pause has ended. It must not block.
	Resumed func()
	// Reverted, if not nil, is called after a user's revert, which may need to fetch contents. It must not block.
	Reverted func()
	// Restoring, if not nil, is called before a restore asks the peers. The restore calls end when it has finished.
	Restoring func(ctx context.Context) (end func())
	// MembersChanged, if not nil, is called by the loop when the set of members has changed. It must not block.
	MembersChanged func()
	Log            *slog.Logger
	Fault          func(safefs.Label) error // for tests: fails a file operation, or ends the process at it
	BootID         string                   // for tests: "" is the kernel's
	NoShortcuts    bool                     // for tests: handle each path by itself
	EndTime        time.Duration            // how long Run waits for the last commit; 0: endTime

	guest bool // the members have admitted this node as a guest, and Mode is Receive
}

// folder returns the options for package folder.
func (o Options) folder() folder.Options {
	return folder.Options{
		Dir: o.Dir, StateHome: o.StateHome, ConfigHome: o.ConfigHome, RuntimeDir: o.RuntimeDir,
		Fresh: o.Fresh, Witness: o.Witness, KeepOwner: o.KeepOwner, Modes: o.Modes, Log: o.Log, Fault: o.Fault,
	}
}

// A Mode says which way changes go between this node and its peers.
type Mode int

// String returns m as a flag value.
func (m Mode) String() string { return modes[m] }

// MarshalText implements encoding.TextMarshaler.
func (m Mode) MarshalText() ([]byte, error) { return []byte(m.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (m *Mode) UnmarshalText(text []byte) error {
	i := slices.Index(modes, string(text))
	if i < 0 {
		return errors.New("want both, send or receive")
	}
	*m = Mode(i)
	return nil
}

// The modes.
const (
	Both    Mode = iota
	Send         // local changes are published; peers' changes are not applied
	Receive      // peers' changes are applied; local ones are held (approvals_receiveonly.go)
)

var modes = []string{"both", "send", "receive"}

// A Partition says what a node does with local changes while it is cut off from a majority, and gets no locks.
type Partition int

// String returns p as a flag value.
func (p Partition) String() string { return partitions[p] }

// MarshalText implements encoding.TextMarshaler.
func (p Partition) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (p *Partition) UnmarshalText(text []byte) error {
	i := slices.Index(partitions, string(text))
	if i < 0 {
		return errors.New("want writable or readonly")
	}
	*p = Partition(i)
	return nil
}

// The values of Partition.
const (
	Writable Partition = iota // local changes are published, and reconciled with other nodes' changes later
	ReadOnly                  // local changes wait until locks are available
)

var partitions = []string{"writable", "readonly"}
