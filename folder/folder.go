// Package folder is a synced folder on this disk: whose it is, what lies in it that is resonate's own, what its rules
// ignore, and how files are made in it and taken to its history. It knows no tree, no peer and no lock.
//
// Claim returns a Folder. Its methods are safe for concurrent use, unless they say otherwise.
package folder

import (
	"crypto/rand"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"resonate/beneath"
	"resonate/syncproto/sshconn"
)

// What lies in the folder itself. Nothing below StateDir is ever synchronised.
const (
	StateDir    = ".resonate"
	MarkerPath  = StateDir + "/marker"
	lockPath    = StateDir + "/lock"
	controlPath = StateDir + "/control" // where the running daemon's socket is
	TmpDir      = StateDir + "/tmp"
	HistoryDir  = StateDir + "/history"
	WatchDir    = StateDir + "/watch" // sentinels of the watcher
	ShelfDir    = StateDir + "/shelf" // contents of what is agreed and cannot be on this disk, each named by its hash

	gitIgnorePath = StateDir + "/.gitignore"
)

// Options say which folder, and where resonate keeps what is its own. Dir, StateHome and Log must be set.
type Options struct {
	Dir        string
	StateHome  string // $XDG_STATE_HOME
	ConfigHome string // $XDG_CONFIG_HOME, or ""
	RuntimeDir string // $XDG_RUNTIME_DIR, or ""
	Fresh      bool   // the folder becomes a new node's
	Witness    bool   // Dir holds no files of a user
	KeepOwner  bool   // owner and group, setuid and setgid bits, and capabilities are kept
	Log        *slog.Logger
	Fault      func(beneath.Label) error // for tests: fails a file operation, or ends the process at it
}

// A Folder is claimed: no other daemon can have it until it is closed.
type Folder struct {
	Root     *beneath.Root
	Marker   Marker // one goroutine's
	Identity *sshconn.Identity
	State    string // this node's state directory
	Rules    *Rules
	Owners   Owners
	Shown    ShownModes
	Turn     DiskTurn

	o         Options
	lock      *os.File     // held
	seen      beneath.Info // of the marker, when it was last read
	run       [4]byte      // in the names of temporary files, unlike those of any other run
	temps     atomic.Uint64
	splitting sync.Mutex // held while a long file is read on all processors
}

// open opens the directory of a folder, which is not claimed yet.
func open(o Options) (*Folder, error) {
	dir, err := filepath.Abs(o.Dir)
	if err != nil {
		return nil, err
	}
	fo := &Folder{o: o, Turn: UsualTurn()}
	if fo.Root, err = beneath.Open(dir); err != nil {
		return nil, err
	}
	rand.Read(fo.run[:])
	fo.Root.SetFault(o.Fault)
	fo.Root.Capabilities = o.KeepOwner // as setuid bits
	fo.Root.Seen = fo.Shown.Of
	return fo, nil
}
