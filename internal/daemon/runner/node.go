package runner

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"runtime/debug"
	"syscall"
	"time"

	"resonate/internal/control"
	"resonate/internal/daemon/buildinfo"
	"resonate/internal/daemon/config"
	"resonate/internal/engine/replica"
	"resonate/internal/folder"
	"resonate/internal/node"
	"resonate/internal/reconcile"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
	"resonate/internal/ui/patterns"
	"resonate/pkg/sys/errkind"
)

// diskReserve is the disk space, in bytes, that the history leaves free.
const diskReserve = 1 << 30

// Burst returns how many deletions and rewrites a node with the settings holds.
func Burst(s *config.Settings) reconcile.Burst {
	if s.Hold.Off {
		return reconcile.Burst{}
	}
	return reconcile.Burst{Files: s.Hold.Files, Share: s.Hold.Share}
}

// openNode opens the node that the settings describe. foreign are the patterns of a former sync program.
func (f *Folder) openNode(foreign []string, log *slog.Logger) (*node.Node, error) {
	s, h := f.Settings, f.Homes
	info, _ := debug.ReadBuildInfo()
	version := buildinfo.Describe(info).Version
	o := node.Options{
		Folder: replica.Options{
			Dir: s.Dir, Mode: s.Mode, Partition: s.Partition, Policy: s.Conflict, KeepOwner: s.KeepOwner, Lazy: s.Mount.Lazy, CacheSize: int64(s.Mount.Cache), Fresh: s.Fresh, Witness: s.Witness, Version: version,
			Site:         string(s.Site),
			Modes:        folder.LocalModes{File: uint32(s.FileMode), Dir: uint32(s.DirMode)},
			Burst:        Burst(s),
			ScanInterval: time.Duration(s.Scans),
			HistoryAge:   time.Duration(s.HistoryAge), HistorySize: int64(s.HistorySize), DiskReserve: diskReserve,
			StateHome: h.State, RuntimeDir: h.Runtime, Log: log,
		},
		ConfigHome: h.Config, Listen: s.Listen.Host(), Port: int(s.Port), AnyPort: s.AnyPort(), Peers: s.Peers,
		MaxSend: int64(s.MaxSend), MaxRecv: int64(s.MaxRecv), Discover: s.Discover, MarkLocked: s.MarkLocked, Session: time.Duration(s.Session),
	}
	if f.Portless && o.AnyPort && o.Listen == "" {
		o.Listen, o.Port, o.AnyPort = "127.0.0.1", 0, false
	}
	if f.Portless { // the command then needs the folder, to start its service or to undo a join that has failed
		o.Folder.EndTime = time.Minute
	}
	o.Folder.OnePass = f.onePass()
	o.Folder.LargeMove = func() { moveBegun.Store(true) }
	o.OverSSH, o.Passive, o.Inviting = f.role == Temporary, f.role.passive(), s.Inviting
	o.Relay, o.RelayConfigured = string(s.Relay), s.RelayInFile()
	machine, _ := h.Machine() // a file with a mistake may have turned it off
	o.DiscoverLost = machine.DiscoverLost && !s.Has("discover") && !f.role.temporary()
	o.MachineRelay, o.Made, o.Joining = machine.Relay, f.Made, f.Joining
	o.StoreProxy, o.CheckStoreDisk = h.Proxy, locate.CheckDisk
	o.Metered = f.metered
	f.shareWithHost(&o)
	if err := Instrument(&o.Folder); err != nil {
		return nil, err
	}
	n, err := openExcluding(o, foreign, s.Exclude)
	if errors.As(err, new(*node.ListenError)) && f.role == Pass && !s.Given("port") && !s.Given("listen") {
		// A pass dials its peers, so it can do without the daemon's address.
		o.Listen, o.Port, o.AnyPort, o.Folder.Fresh = "", 0, false, false
		n, err = node.Open(o)
	}
	if errors.As(err, new(*node.ListenError)) {
		remedy := "choose an address of this machine with -listen, and a port with -port"
		if errkind.Is(err, syscall.EADDRINUSE) {
			remedy = "stop the program that uses it, or choose another with -port"
		}
		return nil, failure.New("", err, remedy)
	}
	if nested, ok := errors.AsType[*folder.NestedError](err); ok {
		return nil, failure.New("", &folder.NestedError{Cause: nested.Cause}, nested.Remedy)
	}
	return n, err
}

// MakeRoomToStart has the history of a stopped folder give way on a full disk, for what a command has to store before
// it starts the node.
func MakeRoomToStart(ctx context.Context, dir string, h config.Homes) error {
	return replica.MakeRoomToStart(ctx, replica.Options{
		Dir: dir, StateHome: h.State, ConfigHome: h.Config, RuntimeDir: h.Runtime, DiskReserve: diskReserve,
		Log: slog.New(slog.NewTextHandler(os.Stderr, nil)),
	})
}

// openExcluding adds the patterns of -exclude and of a former sync program to the machine's own, and opens the node.
func openExcluding(o node.Options, foreign, exclude []string) (*node.Node, error) {
	f := o.Folder
	stopped := patterns.Stopped{
		Dir: f.Dir, StateHome: f.StateHome, ConfigHome: o.ConfigHome, RuntimeDir: f.RuntimeDir, Fresh: f.Fresh, Log: f.Log,
	}
	added, err := stopped.AddBeforeStart(foreign, exclude)
	if err != nil {
		return nil, err
	}
	o.Folder.Fresh = f.Fresh && !added // the new node exists now, and has the patterns
	return node.Open(o)
}

// Instrument lets the test binary, running as a daemon, inject faults into file operations.
var Instrument = func(*replica.Options) error { return nil }

// NameWait is how long a rename, creation or removal in the mount waits for another machine's lock. The kernel blocks
// the directory meanwhile. Tests raise it, because their machine may stall.
var NameWait = time.Second

// LockerOf returns the node's lock service. Tests replace it with a table in memory.
var LockerOf = func(n *node.Node) control.Locker {
	if n.Replica().IsGuest() {
		return nil
	}
	return n.Locks()
}
