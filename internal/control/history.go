package control

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"
)

const (
	routeAllHistory     = "/v1/history/all"
	routeRestoreVersion = "/v1/history/restore"
)

// tooOld is the note of a client whose daemon lacks these routes.
const tooOld = "the running daemon is too old to ask its peers, which may keep newer versions: restart it"

// HistorySize is how much the history of a node holds.
type HistorySize struct {
	Versions int   `json:"versions"`
	Bytes    int64 `json:"bytes"`  // on the disk, with the history's directories, as du counts them
	Inodes   int64 `json:"inodes"` // 0 from an earlier release
}

// StoreHistory is how much the history in an encrypted store holds.
type StoreHistory struct {
	Versions int    `json:"versions"`
	Bytes    int64  `json:"bytes"`             // before compression, without what current files need too
	Warning  string `json:"warning,omitempty"` // names the machines whose release drops the history
}

// A Version is a version that this node or a peer keeps. Its JSON is that of Kept with further members.
type Version struct {
	Kept
	Peer string // the name of the peer that keeps it, and File is ""; "": this node does
	Note string // for a restored version: which peers could not be asked, and why
	// StoredAs is the path that the file had when this version was kept, if it was renamed; "": Path.
	StoredAs string
	// Only is, for a restored directory, the path of the restored file if there is exactly one.
	Only string
	// Ended is, in AllHistory, what has happened to the version: "deleted", "replaced", or "" if that is unknown.
	Ended string
}

// versionJSON is a Version without the methods that it would inherit from Kept.
type versionJSON struct {
	plainKept
	Peer     string `json:"peer,omitempty"`
	Note     string `json:"note,omitempty"`
	StoredAs string `json:"stored_as,omitempty"`
	Only     string `json:"only,omitempty"`
	Ended    string `json:"ended,omitempty"`
}

type plainKept Kept

// MarshalJSON adds "path_base64", "file_base64", "stored_as_base64" and "only_base64" for paths that are not UTF-8.
func (v Version) MarshalJSON() ([]byte, error) {
	j := versionJSON{plainKept(v.Kept), v.Peer, v.Note, v.StoredAs, v.Only, v.Ended}
	return marshalNames(j, named{"path", &v.Path}, named{"file", &v.File}, named{"stored_as", &v.StoredAs}, named{"only", &v.Only})
}

// UnmarshalJSON implements json.Unmarshaler.
func (v *Version) UnmarshalJSON(data []byte) error {
	var j versionJSON
	err := unmarshalNames(data, &j, named{"path", &j.Path}, named{"file", &j.File}, named{"stored_as", &j.StoredAs}, named{"only", &j.Only})
	*v = Version{Kept(j.plainKept), j.Peer, j.Note, j.StoredAs, j.Only, j.Ended}
	return err
}

// AllHistory lists the earlier versions on a node and its peers.
type AllHistory struct {
	Versions []Version `json:"versions"`          // by path, the newest first of each; times are by this node's clock
	Unasked  []string  `json:"unasked,omitempty"` // a sentence for each peer whose versions may be missing
	More     bool      `json:"more,omitempty"`    // from LastVersions: other paths have older versions
}

// A HistoryAsker is a [Daemon] that says which versions are its peers'.
type HistoryAsker interface {
	// AllHistory is History with the versions that connected peers keep.
	AllHistory(ctx context.Context, path string) (AllHistory, error)
	// RestoreVersion is Restore, and also says where the version came from.
	RestoreVersion(ctx context.Context, path string, at time.Time) (Version, error)
}

// A RestoreError lists what a restore could not bring back. It survives the socket.
type RestoreError struct {
	Restored int       `json:"restored"` // how many files and links did come back
	Missing  []Problem `json:"missing"`  // not empty
	Unasked  []string  `json:"unasked,omitempty"`
	NotKept  bool      `json:"not_kept"` // nothing was found to restore: errors.Is finds ErrNotFound
}

// Error names the first path that is missing.
func (e *RestoreError) Error() string {
	first := e.Missing[0]
	parts := append([]string{first.Path + ": " + first.Cause}, e.Unasked...)
	if len(e.Missing) > 1 {
		parts[0] = fmt.Sprintf("%d files could not be restored; the first is %s", len(e.Missing), parts[0])
	}
	return strings.Join(append(parts, first.Remedy), "; ")
}

// Is implements errors.Is.
func (e *RestoreError) Is(target error) bool { return e.NotKept && target == ErrNotFound }

// AllHistory implements [HistoryAsker]. A daemon of an earlier release lists only its own versions.
func (c *Client) AllHistory(ctx context.Context, path string) (all AllHistory, err error) {
	err = c.call(ctx, http.MethodGet, routeAllHistory, url.Values{"path": {path}}, &all)
	if errors.Is(err, errNoCall) {
		all, err = c.OwnHistory(ctx, path)
		all.Unasked = []string{tooOld}
	}
	return all, err
}

// OwnHistory is History in the form of AllHistory.
func (c *Client) OwnHistory(ctx context.Context, path string) (own AllHistory, err error) {
	err = c.call(ctx, http.MethodGet, routeHistory, url.Values{"path": {path}}, &own.Versions)
	return own, err
}

// RestoreVersion implements [HistoryAsker].
func (c *Client) RestoreVersion(ctx context.Context, path string, at time.Time) (v Version, err error) {
	v, err = post[Version](ctx, c, routeRestoreVersion, restoreForm(path, at))
	if errors.Is(err, errNoCall) {
		v.Note = tooOld
		v.Kept, err = c.Restore(ctx, path, at)
	}
	return v, err
}

func (s *server) historyRoutes(d HistoryAsker) {
	s.post(routeRestoreVersion, restoring(d.RestoreVersion))
	s.get(routeAllHistory, func(r *http.Request) (any, error) {
		all, err := d.AllHistory(r.Context(), r.Form.Get("path"))
		all.Versions = notNil(all.Versions)
		return all, err
	})
}

const routeVersionContent = "/v1/history/content"

// MaxVersionRead is the size in bytes of the largest version that the web page holds in memory. A
// [VersionReader] streams versions of any size, except in earlier releases.
const MaxVersionRead = 32 << 20

// A VersionReader is a [Daemon] that can show an earlier version without restoring it.
type VersionReader interface {
	// ReadVersion writes the content of a file that AllHistory has listed to w. The version is identified by its Path,
	// Time and Peer. The error wraps ErrNotFound if it is no longer kept.
	ReadVersion(ctx context.Context, v Version, w io.Writer) error
}

// ReadVersion implements [VersionReader].
func (c *Client) ReadVersion(ctx context.Context, v Version, w io.Writer) error {
	form := url.Values{"path": {v.Path}, "at": {v.Time.Format(time.RFC3339Nano)}, "peer": {v.Peer}}
	err := c.copyFrom(ctx, http.MethodGet, routeVersionContent, form, w)
	if errors.Is(err, errNoCall) {
		return errors.New("the running daemon is too old to show earlier versions: restart it")
	}
	return err
}

func (s *server) versionRoute(d VersionReader) {
	s.mux.HandleFunc("GET "+routeVersionContent, func(w http.ResponseWriter, r *http.Request) {
		s.bytes(func(ctx context.Context, path string, w io.Writer) error {
			q := r.URL.Query()
			at, err := time.Parse(time.RFC3339Nano, q.Get("at"))
			if err != nil {
				return fmt.Errorf("read time: %w: %w", err, ErrBadArgument)
			}
			return d.ReadVersion(ctx, Version{Kept: Kept{Path: path, Time: at}, Peer: q.Get("peer")}, w)
		})(w, r)
	})
}
