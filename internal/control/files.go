package control

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"
)

// Errors of the file calls. They may also return ErrNoMajority, a *HeldError, and the errors of all calls.
var (
	// ErrNoFile means that neither this node nor its peers have a file at the path.
	ErrNoFile = errors.New("no such file")
	// ErrNotAFile means that a directory, a link or a special file is in the way.
	ErrNotAFile = errors.New("the path cannot hold a regular file")
	// ErrNotSynced means that this node does not sync the path at present.
	ErrNotSynced = errors.New("not synced on this node")
	// ErrTooLarge means that the content exceeds MaxFile.
	ErrTooLarge = fmt.Errorf("want at most %d bytes", MaxFile)
	// errTooMany means that a request for several files exceeds MaxTogether or MaxChanges.
	errTooMany = fmt.Errorf("want at most %d files, in %d bytes of JSON: upload large files separately", MaxChanges, MaxTogether)
	// ErrNoSpace means that this node's disk is full.
	ErrNoSpace = errors.New("no space left on the disk")
)

const (
	// MaxFile is the size limit of one upload, in bytes.
	MaxFile = 1 << 30
	// MaxTogether limits a request for several files, in bytes of JSON. MaxChanges limits the number of files.
	MaxTogether = 8 << 20
	MaxChanges  = 1000
	// MinFileWait is the shortest wait for the lock of an upload. It suffices to recall another node's delegation.
	MinFileWait = time.Second
)

// Files is a node's API for reading and writing files. All methods are safe for concurrent use, and honour ctx.
type Files interface {
	// Put is a compare-and-swap across the cluster. It takes the path's lock, gets the newest version, and replaces it
	// with content if q's conditions hold. The old file goes to the history. On success a majority of the voters has
	// the new version, so every later Put on any node sees it. created reports that there was no file.
	//
	// The error is a *ChangedError if a condition fails, and ErrNoMajority if the conditions cannot be checked. After
	// ErrTimeout the outcome is unknown.
	Put(ctx context.Context, q FilePut, content io.Reader) (v FileVersion, created bool, err error)
	// PutAll is Put for several distinct paths. Connected nodes see all changes at once, or none. Errors mean the same
	// as for Put, and a *ChangedError names the path. The versions are in the order of the changes. It calls read once
	// the contents are no longer held in memory, before any long wait.
	PutAll(ctx context.Context, changes []FileChange, wait time.Duration, read func()) ([]FileVersion, error)
	// Open returns the synced version of a path, and fetches its content if necessary. It asks the peers before it
	// returns ErrNoFile.
	Open(ctx context.Context, path string) (*OpenFile, error)
}

// FilePut has the path and the conditions of an upload.
type FilePut struct {
	Path   string        // relative to the folder, with slashes; bytes
	Absent bool          // only if no file exists
	Match  []string      // only over a file with one of these hashes; "*": any file; nil: no condition
	Except []string      // not over a file with one of these hashes
	Since  time.Time     // not over a file modified after this second; zero: no condition
	Wait   time.Duration // how long to wait for the lock
}

// FileChange is one change of a PutAll.
type FileChange struct {
	FilePut
	Delete  bool // delete the file, and ignore Content
	Content []byte
}

// Wants reports whether q's conditions allow replacing v. v is nil if the path never existed.
func (q FilePut) Wants(v *FileVersion) bool {
	is := v != nil && v.Kind != deletedKind
	has := func(hashes []string) bool {
		return is && v.Hash != "" && slices.ContainsFunc(hashes, func(hash string) bool { return hash == "*" || hash == v.Hash })
	}
	return !(q.Absent && is) && (q.Match == nil || has(q.Match)) && !has(q.Except) && (q.Since.IsZero() || v == nil || !v.modifiedSince(q.Since))
}

// modifiedSince reports whether v was modified after a given second. The mtime is not enough: an older file may have
// replaced a newer one since, or the file may have been deleted.
func (v *FileVersion) modifiedSince(t time.Time) bool {
	if v.MTime == nil {
		return v.Time.Truncate(time.Second).After(t)
	}
	mtime := v.MTime.Truncate(time.Second)
	return mtime.After(t) || mtime.Before(t) && v.Time.Truncate(time.Second).After(t)
}

// deletedKind is the Kind of a deleted path.
const deletedKind = "deleted"

// FileVersion is the synced version of a path, with its author.
type FileVersion struct {
	Kind  string     `json:"kind"` // "file", "directory", "symlink", "deleted"
	Hash  string     `json:"hash,omitempty"`
	Size  int64      `json:"size"`
	MTime *time.Time `json:"mtime,omitempty"`
	Node  string     `json:"node"`            // ID of its author
	Name  string     `json:"name,omitempty"`  // of that node
	Stamp uint64     `json:"stamp"`           // the author's number for the change
	Time  time.Time  `json:"time"`            // by its author's clock
	Token *Token     `json:"token,omitempty"` // of the lock that it was made under; nil: none
}

// OpenFile is the open content of a version. The caller closes it.
type OpenFile struct {
	FileVersion
	Content io.ReadSeekCloser
}

// ChangedError reports that a condition of an upload failed.
type ChangedError struct {
	Path    string
	Current *FileVersion // nil if the path never existed
}

// errChanged matches every ChangedError.
var errChanged = errors.New("changed")

// Is implements errors.Is.
func (e *ChangedError) Is(target error) bool { return target == errChanged }

func (e *ChangedError) Error() string {
	c := e.Current
	if c == nil {
		return e.Path + ": it does not exist"
	}
	origin := fmt.Sprintf("on %s at %s", cmp.Or(c.Name, c.Node), c.Time.UTC().Format(time.RFC3339))
	if c.Kind == deletedKind {
		return fmt.Sprintf("%s: it does not exist: it was deleted %s", e.Path, origin)
	}
	return fmt.Sprintf("%s: a %s exists, written %s", e.Path, c.Kind, origin)
}
