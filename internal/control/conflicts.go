package control

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"
)

// A Resolver lists and resolves conflicts. A conflict consists of the current file and its conflict copies, and the
// methods accept the path of any of them. They return ErrNotFound if there is no conflict, and ErrBadArgument if they
// need one copy and the path has several.
type Resolver interface {
	// Conflicts lists the conflicts that have a version at or below path.
	Conflicts(ctx context.Context, path string) ([]Conflict, error)
	// CountConflicts returns the number of conflicts, for Status.
	CountConflicts(ctx context.Context) (int, error)
	// Conflict returns the details of one conflict. It reads the versions.
	Conflict(ctx context.Context, path string) (Conflict, error)
	// ConflictDiff writes a unified diff from the file to each of its copies to w.
	ConflictDiff(ctx context.Context, path string, w io.Writer) error
	// ConflictText writes the content of the file at path, which must be a version, to w.
	ConflictText(ctx context.Context, path string, w io.Writer) error
	// ConflictBase writes the common ancestor of the conflict copy at path and its file to w. The error wraps
	// ErrNotFound if the ancestor is unknown.
	ConflictBase(ctx context.Context, path string, w io.Writer) error
	// Resolve resolves a conflict. Discarded versions go to the history.
	Resolve(ctx context.Context, path string, keep Keep) (Resolved, error)
	// ResolveMerged replaces a file and its one copy with the content of r, which was merged from the versions in c.
	// Both go to the history. It fails if either has changed since.
	ResolveMerged(ctx context.Context, c Conflict, r io.Reader) (Resolved, error)
}

// Keep selects the versions that remain when a conflict is resolved.
type Keep string

// The choices. Given the path of the file, KeepMine and KeepBoth apply to all its copies.
const (
	KeepMine   Keep = "mine"   // keep the current file
	KeepTheirs Keep = "theirs" // the copy replaces the file
	KeepBoth   Keep = "both"   // the copy gets a plain name

	// KeepNewer keeps the version that was modified last. A daemon accepts it only for a Split.
	KeepNewer Keep = "newer"
)

// A Conflict is a path and its versions.
type Conflict struct {
	Path   string            `json:"path"`
	Mine   *ConflictVersion  `json:"mine"`   // the current file; null if there is none
	Copies []ConflictVersion `json:"copies"` // the earliest first

	// Repository is set if Path is a git directory. Copies then has all conflict copies in it.
	Repository *RepositoryConflict `json:"repository,omitempty"`
	// Split is set if a rename has left both Path and another name, or a change has brought back a removed Path.
	// Mine and Copies are then empty.
	Split *Split `json:"split,omitempty"`
}

// A Split has the details of a file or directory that exists under two names. For Resolve, the new name is the
// current file and the old one its copy: the chosen content ends up under the new name, and the old name is removed.
// In a directory the choice applies to the files that both names have, and the others are moved. If To is empty, only
// KeepBoth resolves the conflict.
type Split struct {
	From      string `json:"from"` // the name before the rename; the conflict's path, unless two machines have renamed it
	To        string `json:"to"`   // the other name that exists; empty if the path was deleted, or no rename was seen
	Directory bool   `json:"directory"`

	// Old and New are the versions under the conflict's path and under To. They are nil if To is empty. Those of a
	// directory have the authors and times of the file that was changed last under the old name, and differs.
	Old *ConflictVersion `json:"old,omitempty"`
	New *ConflictVersion `json:"new,omitempty"`
}

// A RepositoryConflict has the details of a git repository that was changed on several machines.
type RepositoryConflict struct {
	Files  []Conflict   `json:"files"`
	Advice []AdviceStep `json:"advice"` // to be followed in order, on one machine
}

// An AdviceStep is one thing for the user to do.
type AdviceStep struct {
	Text    string `json:"text"`
	Command string `json:"command,omitempty"` // for a POSIX shell
}

// Files returns the conflicts of single files that c consists of.
func (c Conflict) Files() []Conflict {
	if c.Repository != nil {
		return c.Repository.Files
	}
	return []Conflict{c}
}

// A ConflictVersion is one version in a conflict. Node is its author, and Time is by that node's clock.
type ConflictVersion struct {
	Path   string     `json:"path"` // its current path
	Node   string     `json:"node"` // short ID
	Name   string     `json:"name"` // the node's name; "" if unknown
	Time   time.Time  `json:"time"`
	Kind   string     `json:"kind"`
	Size   int64      `json:"size"`
	MTime  *time.Time `json:"mtime,omitempty"`
	Hash   string     `json:"hash,omitempty"`   // of a file's content
	Target string     `json:"target,omitempty"` // of a symlink
	Text   string     `json:"text,omitempty"`   // if the file was read: "yes", or why it cannot be compared
	Here   bool       `json:"here,omitempty"`   // this node is its author
}

// Resolved is the result of resolving a conflict.
type Resolved struct {
	Path   string         `json:"path"`
	Keep   string         `json:"keep"` // a Keep, or "merged"
	Copies []ResolvedCopy `json:"copies"`
}

// A ResolvedCopy is the result for one conflict copy.
type ResolvedCopy struct {
	Path string `json:"path"`
	Now  string `json:"now,omitempty"` // its new name; "": it is in the history
}

const routeResolveMerged = "POST /v1/conflicts/merged"

// ResolveMerged calls [Resolver.ResolveMerged].
func (c *Client) ResolveMerged(ctx context.Context, of Conflict, r io.Reader) (done Resolved, err error) {
	if of.Mine == nil || len(of.Copies) != 1 {
		return done, fmt.Errorf("merge %s: want the file and one conflict copy: %w", of.Path, ErrBadArgument)
	}
	theirs := of.Copies[0]
	q := url.Values{"path": {of.Path}, "mine": {of.Mine.Hash}, "copy": {theirs.Path}, "theirs": {theirs.Hash}}
	resp, err := c.do(ctx, routeResolveMerged+"?"+q.Encode(), "application/octet-stream", r)
	if err == nil {
		err = c.decode(resp, &done)
	}
	return done, err
}

func (s *server) resolveMerged(w http.ResponseWriter, r *http.Request) {
	body := r.Body // taken before answer limits its size: it is streamed to the disk
	s.answer(w, r, func(f *form) (any, error) {
		of := Conflict{Path: f.Get("path"), Mine: &ConflictVersion{Path: f.Get("path"), Hash: f.Get("mine")}}
		of.Copies = []ConflictVersion{{Path: f.Get("copy"), Hash: f.Get("theirs")}}
		return s.ResolveMerged(r.Context(), of, body)
	})
}

func (s *server) resolve(ctx context.Context, path string, keep Keep) (Resolved, error) {
	switch keep {
	case KeepMine, KeepTheirs, KeepBoth, KeepNewer:
		return s.Resolve(ctx, path, keep)
	}
	return Resolved{}, fmt.Errorf("read keep %q: want mine, theirs, newer or both: %w", keep, ErrBadArgument)
}
