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

const (
	routeConflicts     = "/v1/conflicts"
	routeConflict      = "/v1/conflicts/show"
	routeConflictDiff  = "/v1/conflicts/diff"
	routeConflictText  = "/v1/conflicts/text"
	routeConflictBase  = "/v1/conflicts/base"
	routeResolve       = "/v1/conflicts/resolve"
	routeResolveMerged = "/v1/conflicts/merged"
)

// ConflictDiff implements [Resolver].
func (c *Client) ConflictDiff(ctx context.Context, path string, w io.Writer) error {
	return c.copyFrom(ctx, http.MethodGet, routeConflictDiff, url.Values{"path": {path}}, w)
}

// ConflictText implements [Resolver].
func (c *Client) ConflictText(ctx context.Context, path string, w io.Writer) error {
	return c.copyFrom(ctx, http.MethodGet, routeConflictText, url.Values{"path": {path}}, w)
}

// ConflictBase implements [Resolver].
func (c *Client) ConflictBase(ctx context.Context, path string, w io.Writer) error {
	return c.copyFrom(ctx, http.MethodGet, routeConflictBase, url.Values{"path": {path}}, w)
}

// copyFrom makes a call, and copies the response body to w.
func (c *Client) copyFrom(ctx context.Context, method, route string, form url.Values, w io.Writer) error {
	resp, err := c.send(ctx, method, route, form)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if _, err := io.Copy(w, resp.Body); err != nil {
		return c.transportError(err)
	}
	return nil
}

// ResolveMerged implements [Resolver].
func (c *Client) ResolveMerged(ctx context.Context, of Conflict, r io.Reader) (done Resolved, err error) {
	if of.Mine == nil || len(of.Copies) != 1 {
		return done, fmt.Errorf("merge %s: want the file and one conflict copy: %w", of.Path, ErrBadArgument)
	}
	theirs := of.Copies[0]
	q := url.Values{"path": {of.Path}, "mine": {of.Mine.Hash}, "copy": {theirs.Path}, "theirs": {theirs.Hash}}
	resp, err := c.do(ctx, http.MethodPost, routeResolveMerged+"?"+q.Encode(), "application/octet-stream", r)
	if err == nil {
		err = c.decode(resp, &done)
	}
	return done, err
}

// Conflicts implements [Resolver].
func (c *Client) Conflicts(ctx context.Context, path string) ([]Conflict, error) {
	return get[[]Conflict](ctx, c, routeConflicts, url.Values{"path": {path}})
}

// CountConflicts implements [Resolver].
func (c *Client) CountConflicts(ctx context.Context) (int, error) {
	st, err := c.Status(ctx)
	return st.Conflicts, err
}

// Conflict implements [Resolver].
func (c *Client) Conflict(ctx context.Context, path string) (Conflict, error) {
	return get[Conflict](ctx, c, routeConflict, url.Values{"path": {path}})
}

// Resolve implements [Resolver].
func (c *Client) Resolve(ctx context.Context, path string, keep Keep) (Resolved, error) {
	return post[Resolved](ctx, c, routeResolve, url.Values{"path": {path}, "keep": {string(keep)}})
}

// resolverRoutes adds the calls of a Resolver.
func (s *server) resolverRoutes(d Resolver) {
	s.get(routeConflicts, with("path", d.Conflicts))
	s.get(routeConflict, with("path", d.Conflict))
	s.post(routeResolve, func(r *http.Request) (any, error) {
		switch keep := Keep(r.Form.Get("keep")); keep {
		case KeepMine, KeepTheirs, KeepBoth, KeepNewer:
			return d.Resolve(r.Context(), r.Form.Get("path"), keep)
		default:
			return nil, fmt.Errorf("read keep %q: want mine, theirs, newer or both: %w", keep, ErrBadArgument)
		}
	})
	s.mux.HandleFunc("GET "+routeConflictDiff, s.bytes(d.ConflictDiff))
	s.mux.HandleFunc("GET "+routeConflictText, s.bytes(d.ConflictText))
	s.mux.HandleFunc("GET "+routeConflictBase, s.bytes(d.ConflictBase))
	s.mux.HandleFunc("POST "+routeResolveMerged, func(w http.ResponseWriter, r *http.Request) {
		body := r.Body // taken before answer limits its size: it is streamed to the disk
		s.answer(func(r *http.Request) (any, error) {
			of := Conflict{Path: r.Form.Get("path"), Mine: &ConflictVersion{Path: r.Form.Get("path"), Hash: r.Form.Get("mine")}}
			of.Copies = []ConflictVersion{{Path: r.Form.Get("copy"), Hash: r.Form.Get("theirs")}}
			return d.ResolveMerged(r.Context(), of, body)
		})(w, r)
	})
}

// bytes returns the handler of a call that takes "path" and responds with raw bytes. An error after the first byte can
// only truncate the response.
func (s *server) bytes(do func(ctx context.Context, path string, w io.Writer) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		begun := &answerWriter{w: w}
		err := do(r.Context(), r.URL.Query().Get("path"), begun)
		switch {
		case err == nil:
		case begun.written:
			panic(http.ErrAbortHandler) // aborts the response
		default:
			s.answer(func(*http.Request) (any, error) { return nil, err })(w, r)
		}
	}
}

// An answerWriter records whether a response has started.
type answerWriter struct {
	w       http.ResponseWriter
	written bool
}

func (a *answerWriter) Write(p []byte) (int, error) {
	if !a.written {
		a.w.Header().Set("Content-Type", "application/octet-stream")
		a.written = true
	}
	return a.w.Write(p)
}
