// Package history lists, restores and expires the old versions of files. A [Restorer] lists and restores them, from
// this node's history and from its peers', and serves them to peers. A [Pruner] holds the history within its bounds of
// age, size and free space.
//
// Package historydir stores the versions. Which version a user means is read from the audit: what a user deletes or
// overwrites is kept only by the peers, so the newest version at hand need not be the right one. The audit also
// shows under which other names a file's versions are kept (renames.go). An encrypted store has a history too,
// and knows what happened while this machine was off (store.go, choose_store.go).
//
// A request costs what it concerns. It asks the histories for its own paths (versionquery.go), and replays only their
// part of the audit (excerpt.go). A screen first finds the paths of its rows (newest.go).
//
// deleted.go decides which files count as deleted, and which come back with their directory; journals.go, which
// journals come with a database; access.go, which versions a peer came too late for. modes.go keeps the modes of
// versions on a disk that has none.
package history

import (
	"context"
	"io"
	"log/slog"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/peers/joining"
	"resonate/internal/folder"
	"resonate/internal/folder/audit"
	"resonate/internal/folder/historydir"
	"resonate/internal/store/storehistory"
	"resonate/merkle"
)

// A Host is the running node. Its methods are safe for concurrent use.
type Host interface {
	// Settle waits, up to maxWait, until the connected peers have the changes made here at or below path.
	Settle(ctx context.Context, path string, maxWait time.Duration) (Settled, error)
	// SearchAudit begins a search among all records of the audit so far.
	SearchAudit() (*audit.Search, error)
	// Put moves the file temp to path, and what is there to the history. It removes temp if it fails. The
	// file is published with those of attrs that the disk cannot store. attrs is nil if they are unknown.
	Put(ctx context.Context, temp, path string, attrs *merkle.Attributes) error
	// PutDatabase is Put for a database and its journals, in one step. Its other journals go to the history.
	PutDatabase(ctx context.Context, database Fetched, journals []Fetched) error
	// HasCommits reports whether a database already has all that the write-ahead log in the file log would write to it.
	HasCommits(database, log string) bool
	// Mkdir makes a directory whose parent exists. attrs is as for Put.
	Mkdir(ctx context.Context, path string, mode uint32, attrs *merkle.Attributes) error
}

// Settled is the state of a node after Host.Settle.
type Settled struct {
	Peers  []Peer // all other nodes that have a folder, and the store
	Unsent []Unsent
}

// A Peer is another node, or the encrypted store.
type Peer struct {
	Name   string
	Store  storehistory.Opener                               // if set, the fields below are unused
	Open   func(context.Context) (io.ReadWriteCloser, error) // opens a stream to it; nil: it is not connected
	Behind bool                                              // it still lacks changes made here
	Ahead  time.Duration                                     // how far its clock is ahead of this machine's
}

// An Unsent is a change made here that no peer knows.
type Unsent struct {
	Path    string
	Deleted bool
	Held    bool // it needs approval
}

// A Restorer lists, restores and serves versions. It is safe for concurrent use.
type Restorer struct {
	Folder  *folder.Folder
	History *historydir.History
	Host    Host
	Modes   *Modes
	Log     *slog.Logger
	// ReceiveOnly says that the history may hold local changes, which must not leave this machine.
	ReceiveOnly bool
	// Store, if set, is what the Host lists as the store among its peers.
	Store storehistory.Opener
	// Lock, if set, takes the locks of the paths that a restore changes. Its error is that of the restore.
	Lock func(ctx context.Context, paths []string, below bool) (unlock func(), err error)
	// MakeRoom, if set, is that of the Pruner.
	MakeRoom func(ctx context.Context, size int64, cause error) bool
	// Judge, if set, says what the folder knows of the files that a joining node brings.
	Judge func(ctx context.Context, files []joining.File) ([]joining.Verdict, error)
	// Begin, if set, connects further peers for a restore, until end is called.
	Begin func(ctx context.Context) (end func())
}

// A version is a file, link or directory in the history of this node, of a peer or of the store.
type version struct {
	control.Version
	kind   merkle.Kind
	dir    *merkle.Attributes    // of a peer's directory
	stored *storehistory.Version // nil: it is not from the store
	from   source                // nil: it is kept here
	number uint64                // in the peer's list
	state  ref                   // if it is stored under another name: the state there that it most likely is
}

// A source is a history that is not on this machine.
type source interface {
	// get writes the content of a listed version to w, and returns its attributes.
	get(v version, w io.Writer) (*merkle.Entry, error)
}

var kinds = map[string]merkle.Kind{
	merkle.File.String(): merkle.File, merkle.Dir.String(): merkle.Dir, merkle.Symlink.String(): merkle.Symlink,
}
