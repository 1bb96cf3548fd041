package control

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"
)

// A Restorer lists and restores earlier versions. LastVersions, LastDeleted and ConflictCopies read no more of the
// history than they list.
type Restorer interface {
	// AllHistory is Daemon.History with the versions that connected peers keep.
	AllHistory(ctx context.Context, path string) (AllHistory, error)
	// LastVersions is AllHistory for about so many paths below dir: those whose versions came last. If it leaves
	// out others, it lists each version under the name that it is stored by, and without Ended.
	LastVersions(ctx context.Context, dir string, paths int) (AllHistory, error)
	// LastDeleted is Deleted for the last deletions: at least so many, if there are. The files of a directory that were
	// deleted together count as one, and the swap files of editors as none.
	LastDeleted(ctx context.Context, dir string, deletions int) (DeletedFiles, error)
	// ConflictCopies lists this node's versions of the conflict copies of a file, as History does.
	ConflictCopies(ctx context.Context, file string) ([]HistoryVersion, error)
	// ReadVersion writes the content of a file that AllHistory has listed to w. The version is identified by its Path,
	// Time and Peer. The error wraps ErrNotFound if it is no longer kept.
	ReadVersion(ctx context.Context, v Version, w io.Writer) error
	// Restore restores the version of path from the given time, from this node's history or a peer's, and returns it.
	// The zero time selects the newest earlier version, or for a directory its latest deletion. Replaced files go to
	// the history. The error is a *RestoreError if any file is not restored, and ErrNotFound if there is no version.
	Restore(ctx context.Context, path string, at time.Time) (Version, error)
	// Deleted lists the deleted files and links below dir that some history keeps, or may keep.
	Deleted(ctx context.Context, dir string) (DeletedFiles, error)
	// RestoreDeleted restores those of them whose Path or Directory is in paths. It skips a file that exists again.
	RestoreDeleted(ctx context.Context, dir string, paths []string) (Version, error)
	// PreviewRestoreDeleted returns what RestoreDeleted would do.
	PreviewRestoreDeleted(ctx context.Context, dir string, paths []string) (RestorePreview, error)
	// PreviewRestore returns what Restore would do.
	PreviewRestore(ctx context.Context, path string, at time.Time) (RestorePreview, error)
}

// HistorySize is how much the history of a node holds.
type HistorySize struct {
	Versions int   `json:"versions"`
	Bytes    int64 `json:"bytes"` // on the disk, with the history's directories, as du counts them
	Inodes   int64 `json:"inodes"`
}

// StoreHistory is how much the history in an encrypted store holds.
type StoreHistory struct {
	Versions int    `json:"versions"`
	Bytes    int64  `json:"bytes"`             // before compression, without what current files need too
	Warning  string `json:"warning,omitempty"` // names the machines whose release drops the history
}

// A Version is a version that this node or a peer keeps. Its JSON is that of Kept with further members.
type Version struct {
	HistoryVersion
	Peer string // the name of the peer that keeps it, and File is ""; "": this node does
	Note string // for a restored version: which peers could not be asked, and why
	// StoredAs is the path that the file had when this version was kept, if it was renamed; "": Path.
	StoredAs string
	// Only is, for a restored directory, the path of the restored file if there is exactly one.
	Only string
	// Ended is, in AllHistory, what has happened to the version: "deleted", "replaced", or "" if that is unknown.
	Ended string
	// Earlier is, after a restore for a time, how many files have got an earlier version because theirs was not kept.
	Earlier int
}

// versionJSON is a Version without the methods that it would inherit from Kept.
type versionJSON struct {
	plainKept
	Peer     string `json:"peer,omitempty"`
	Note     string `json:"note,omitempty"`
	StoredAs string `json:"stored_as,omitempty"`
	Only     string `json:"only,omitempty"`
	Ended    string `json:"ended,omitempty"`
	Earlier  int    `json:"earlier,omitempty"`
}

type plainKept HistoryVersion

// MarshalJSON adds "path_base64", "file_base64", "stored_as_base64" and "only_base64" for paths that are not UTF-8.
func (v Version) MarshalJSON() ([]byte, error) {
	j := versionJSON{plainKept(v.HistoryVersion), v.Peer, v.Note, v.StoredAs, v.Only, v.Ended, v.Earlier}
	return marshalNames(j, named{"path", &v.Path}, named{"file", &v.File}, named{"stored_as", &v.StoredAs}, named{"only", &v.Only})
}

// UnmarshalJSON implements json.Unmarshaler.
func (v *Version) UnmarshalJSON(data []byte) error {
	var j versionJSON
	err := unmarshalNames(data, &j, named{"path", &j.Path}, named{"file", &j.File}, named{"stored_as", &j.StoredAs}, named{"only", &j.Only})
	*v = Version{HistoryVersion(j.plainKept), j.Peer, j.Note, j.StoredAs, j.Only, j.Ended, j.Earlier}
	return err
}

// AllHistory lists the earlier versions on a node and its peers.
type AllHistory struct {
	Versions []Version `json:"versions"`          // by path, the newest first of each; times are by this node's clock
	Unasked  []string  `json:"unasked,omitempty"` // a sentence for each peer whose versions may be missing
	More     bool      `json:"more,omitempty"`    // from LastVersions: other paths have older versions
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

// MaxVersionRead is the size in bytes of the largest version that the web page holds in memory.
// [Restorer.ReadVersion] streams versions of any size.
const MaxVersionRead = 32 << 20

// A RestoreTarget has the arguments of [Restorer.Restore].
type RestoreTarget struct {
	Path string
	At   time.Time
}

func (t *RestoreTarget) fields(f *form) {
	if f.reading && !f.Has("path") { // an empty path is the whole folder, which nobody should restore by omission
		f.fail(fmt.Errorf("restore needs a path: %w", ErrBadArgument))
	}
	f.field("path", &t.Path)
	f.optional("at", &t.At)
}

func (s *server) restore(ctx context.Context, t RestoreTarget) (Version, error) {
	return s.Restore(ctx, t.Path, t.At)
}

func (s *server) previewRestore(ctx context.Context, t RestoreTarget) (RestorePreview, error) {
	return s.PreviewRestore(ctx, t.Path, t.At)
}

// fields has what identifies a version for ReadVersion.
func (v *Version) fields(f *form) {
	f.field("path", &v.Path)
	f.field("at", &v.Time)
	f.field("peer", &v.Peer)
}

// OwnHistory is [ListHistory] in the form of [ListAllHistory].
func OwnHistory(ctx context.Context, c *Client, path string) (own AllHistory, err error) {
	list, err := ListHistory(ctx, c, path)
	for _, v := range list {
		own.Versions = append(own.Versions, Version{HistoryVersion: v})
	}
	own.Versions = notNil(own.Versions)
	return own, err
}

func (s *server) allHistory(ctx context.Context, path string) (AllHistory, error) {
	all, err := s.AllHistory(ctx, path)
	all.Versions = notNil(all.Versions)
	return all, err
}

func (s *server) lastVersions(ctx context.Context, dir string, paths int) (last AllHistory, err error) {
	if err = checkCount(paths); err == nil {
		last, err = s.LastVersions(ctx, dir, paths)
	}
	last.Versions = notNil(last.Versions)
	return last, err
}

func (s *server) lastDeleted(ctx context.Context, dir string, deletions int) (DeletedFiles, error) {
	if err := checkCount(deletions); err != nil {
		return DeletedFiles{}, err
	}
	return s.LastDeleted(ctx, dir, deletions)
}

// checkCount refuses a count that would overflow 32 bits when it is doubled.
func checkCount(count int) error {
	if count >= 1<<30 {
		return fmt.Errorf("count %d is too large: %w", count, ErrBadArgument)
	}
	return nil
}
