package control

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strconv"
	"time"
)

// MaxTreePage is the most entries that one page of a tree holds.
const MaxTreePage = 1024

// A TreeQuery asks for one page of the tree. Names are in ascending order, with each directory before its contents.
type TreeQuery struct {
	Path    string
	After   string // the last path of the previous page; "": start at Path itself
	Depth   int    // levels below Path; 0: all
	Deleted bool   // list tombstones too
	Limit   int    // entries; 0 or more than MaxTreePage: MaxTreePage
}

// A TreePage is a page of a tree. Between two pages the tree may change.
type TreePage struct {
	Entries []TreeEntry `json:"entries"`
	More    bool        `json:"more"` // there may be another page
}

// A TreeEntry is the synced version of one path.
type TreeEntry struct {
	Path   string     `json:"path"` // "": the folder itself
	Kind   string     `json:"kind"` // "file", "directory", "symlink", "deleted"
	Mode   string     `json:"mode,omitempty"`
	Size   int64      `json:"size"` // for a directory, the total of its files
	MTime  *time.Time `json:"mtime,omitempty"`
	Hash   string     `json:"hash,omitempty"`   // of a file's content
	Target string     `json:"target,omitempty"` // of a symlink
	Below  *Roots     `json:"below,omitempty"`  // for a directory, the hashes of its contents
}

// A WhyQuery asks about a path. Its options leave out the parts of the answer that take time.
type WhyQuery struct {
	Path    string
	Local   bool // do not ask the peers whether they store the path; PeerHas.Knows is still set
	NoCount bool // do not count the versions in the history, which lists a directory of it
}

// Why is everything that a node knows about a path.
type Why struct {
	Path  string `json:"path"`
	Known bool   `json:"known"` // the path is synced, or about to be
	// State is one of "agreed", "deleted", "changed", "incoming", "held", "not synced", "not here", "ignored", "own",
	// "unknown".
	State   string `json:"state"`
	Cause   string `json:"cause"` // in a sentence
	Remedy  string `json:"remedy,omitempty"`
	Next    string `json:"next"`              // what the node does next for the path, or waits for
	Waits   []Wait `json:"waits,omitempty"`   // of the path, here and at the connected peers
	Ignored string `json:"ignored,omitempty"` // the rule that ignores the path, and its source
	// NotStored says why this node is no copy of the synced version, or of all that is in a directory; "" if it is one.
	NotStored string `json:"not_stored,omitempty"`

	Synced    *SyncedEntry `json:"agreed,omitempty"`
	Recorded  *Seen        `json:"recorded,omitempty"` // the state when it was last written or read
	Found     *Seen        `json:"found,omitempty"`    // as it is now
	FoundFail string       `json:"found_error,omitempty"`
	Incoming  []Pending    `json:"incoming"`
	Held      *Held        `json:"held,omitempty"`
	Problem   *Problem     `json:"problem,omitempty"`
	Peers     []PeerHas    `json:"peers"`
	Kept      int          `json:"kept"`            // earlier versions in the history
	Locks     []Lock       `json:"locks,omitempty"` // that cover the path; resonate why adds them
}

// SyncedEntry is an entry with its version.
type SyncedEntry struct {
	Kind    string     `json:"kind"`
	Mode    string     `json:"mode,omitempty"`
	Size    int64      `json:"size"`
	MTime   *time.Time `json:"mtime,omitempty"`
	Hash    string     `json:"hash,omitempty"` // of a file's content
	Target  string     `json:"target,omitempty"`
	Below   *Roots     `json:"below,omitempty"`  // of a directory
	Xattrs  []string   `json:"xattrs,omitempty"` // their names
	Owner   string     `json:"owner,omitempty"`
	Link    string     `json:"link,omitempty"` // of a file with several names: what its names share
	Entry   string     `json:"entry"`          // hash over all of the entry: equal on all nodes that have this version
	Author  StampOf    `json:"author"`
	Content StampOf    `json:"content"`                   // the operation that wrote the content; differs from Author after a metadata change
	Token   string     `json:"token"`                     // GENERATION.INDEX of the lock it was made under; "0": none
	Vector  []StampOf  `json:"vector"`                    // for each node, the newest operation that this version has seen
	Hint    *time.Time `json:"directory_mtime,omitempty"` // as announced; not part of the version
}

// StampOf is an operation of a node.
type StampOf struct {
	Node  string    `json:"node"`           // full ID
	Name  string    `json:"name,omitempty"` // "" if unknown
	Stamp uint64    `json:"stamp"`
	Time  time.Time `json:"time"` // the stamp as a time: that of the operation, or later
}

// Seen is the state of a path on disk.
type Seen struct {
	Kind    string    `json:"kind"`
	Mode    string    `json:"mode"`
	Size    int64     `json:"size"`
	MTime   time.Time `json:"mtime"`
	Inode   uint64    `json:"inode"`
	Target  string    `json:"target,omitempty"`
	Suspect bool      `json:"suspect,omitempty"` // the record is not trusted until the file is read again
}

// Pending is a version that a peer has announced and that is not in place yet.
type Pending struct {
	Kind   string    `json:"kind"`
	Size   int64     `json:"size"`
	Hash   string    `json:"hash,omitempty"`
	Author StampOf   `json:"author"`
	From   []string  `json:"from"` // peers
	Since  time.Time `json:"since"`
	Waits  string    `json:"waits"` // what it waits for
}

// PeerHas reports whether a peer stores exactly this node's synced version.
type PeerHas struct {
	ID        string `json:"id"`
	Name      string `json:"name,omitempty"`
	Connected bool   `json:"connected"`
	Has       string `json:"has"` // "yes", "no", "not known"
	Cause     string `json:"cause"`
	// Knows is set if the version has reached the peer, even if it ignores the path, cannot store it or has not
	// downloaded it.
	Knows bool `json:"knows,omitempty"`
	// Seen is set if a peer that is not connected had seen the version, or a later one, at the last contact. It is
	// not set for a file that Status.OnlyHere counts.
	Seen bool `json:"seen,omitempty"`
}

// CheckOptions select how thorough a check is, and whether it repairs.
type CheckOptions struct {
	Read   bool // read every file, and compare its content
	Repair bool // repair the differences
}

// A CheckReport has exactly one of its fields set.
type CheckReport struct {
	Difference *Difference   `json:"difference,omitempty"`
	Progress   *Progress     `json:"progress,omitempty"`
	Summary    *CheckSummary `json:"summary,omitempty"`
}

// A Difference is a mismatch that a check has found.
type Difference struct {
	Path     string `json:"path"` // "": the index as a whole
	What     string `json:"what"` // "index", "record", "blocks", "missing", "unknown", "changed", "content", "unreadable"
	Expected string `json:"expected"`
	Found    string `json:"found"`
	Repair   string `json:"repair,omitempty"` // the repair that was made, or that would be made
	Repaired bool   `json:"mended"`           // it is fully repaired
}

// A CheckSummary is the last report of a check.
type CheckSummary struct {
	Files       int   `json:"files"`
	Directories int   `json:"directories"`
	Symlinks    int   `json:"symlinks"`
	BytesRead   int64 `json:"bytes_read"`
	Differences int   `json:"differences"`
	Repaired    int   `json:"mended"`
}

const routeCheck = "POST /v1/check"

// checkLine is one line of the response to check: a report, or the error that stopped it.
type checkLine struct {
	CheckReport
	Failure *failure `json:"failure,omitempty"`
}

// Check calls [Daemon.Check].
func (c *Client) Check(ctx context.Context, o CheckOptions, report func(CheckReport) error) error {
	resp, err := c.send(ctx, routeCheck, newForm().field("", &o))
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	for lines := json.NewDecoder(resp.Body); ; {
		var line checkLine
		if err := lines.Decode(&line); err != nil {
			if errors.Is(err, io.EOF) {
				err = errors.New("it stopped before the check was complete")
			}
			return c.transportError(err)
		}
		if line.Failure != nil {
			return decodeError(*line.Failure)
		}
		if err := report(line.CheckReport); err != nil {
			return err
		}
		if line.Summary != nil {
			return nil
		}
	}
}

// check streams a line for each report, since a check can be long.
func (s *server) check(w http.ResponseWriter, r *http.Request) {
	r.Body = http.MaxBytesReader(w, r.Body, maxBodyBytes)
	if err := r.ParseForm(); err != nil {
		s.fail(w, r, err)
		return
	}
	w.Header().Set("Content-Type", "application/x-ndjson")
	lines, flusher := json.NewEncoder(w), http.NewResponseController(w)
	tell := func(line checkLine) error { return errors.Join(lines.Encode(line), flusher.Flush()) }
	var o CheckOptions
	o.fields(formOf(r))
	err := s.Check(r.Context(), o, func(report CheckReport) error { return tell(checkLine{CheckReport: report}) })
	if err == nil {
		return
	}
	f, _ := encodeError(err)
	if err := tell(checkLine{Failure: &f}); err != nil && r.Context().Err() == nil {
		s.log.Warn("could not answer a control call", "call", r.URL.Path, "err", err)
	}
}

func (o *CheckOptions) fields(f *form) {
	f.field("read", &o.Read)
	f.field("repair", &o.Repair)
}

func (q *TreeQuery) fields(f *form) {
	f.field("path", &q.Path)
	f.field("after", &q.After)
	f.optional("depth", &q.Depth)
	f.optional("limit", &q.Limit)
	f.field("deleted", &q.Deleted)
}

func (s *server) tree(ctx context.Context, q TreeQuery) (TreePage, error) {
	page, err := s.Tree(ctx, q)
	page.Entries = notNil(page.Entries)
	return page, err
}

func (q *WhyQuery) fields(f *form) {
	f.field("path", &q.Path)
	f.field("local", &q.Local)
	kept := strconv.FormatBool(!q.NoCount) // unlike other flags, it is true if it is absent
	f.field("kept", &kept)
	q.NoCount = kept == "false"
}

func (s *server) why(ctx context.Context, q WhyQuery) (Why, error) {
	w, err := s.Why(ctx, q)
	w.Incoming, w.Peers = notNil(w.Incoming), notNil(w.Peers)
	return w, err
}
