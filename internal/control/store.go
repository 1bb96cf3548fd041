package control

import (
	"context"
	"net/url"
	"time"
)

// Store is the state of a folder's encrypted store, as one node sees it. It has no key.
type Store struct {
	ID      string `json:"id"`                // as a member
	Joined  bool   `json:"joined"`            // this node uses it; if not, only other members do
	Running bool   `json:"running"`           // it syncs with it, which a node for a login or a command does not
	Address string `json:"address,omitempty"` // without keys

	// Uploaded is set if the store has all changes of this folder, so that the machine can be turned off.
	Uploaded bool     `json:"uploaded"`
	Waiting  Work     `json:"waiting"`            // what is not uploaded yet, as far as it is counted
	Pending  []string `json:"pending,omitempty"`  // up to MaxPending of its paths
	Blocked  string   `json:"blocked,omitempty"`  // what in the folder keeps a change from being uploaded
	Activity string   `json:"activity,omitempty"` // "reading", "uploading", "collecting", "checking", or "" at rest
	// Progress describes the upload or check in progress, or else the download. It is nil if there is none.
	Progress *Progress `json:"progress,omitempty"`
	Download *Progress `json:"download,omitempty"` // the download that goes on beside it, or nil
	Missing  int       `json:"missing"`            // files of other machines whose content is not in the store
	Stopped  bool      `json:"stopped,omitempty"`  // it is not used until the user decides: see Problems

	Bytes    int64          `json:"bytes"`
	Objects  int            `json:"objects"`
	History  StoreHistory   `json:"history"`           // in a Status it may lack the latest versions
	Read     *time.Time     `json:"read,omitempty"`    // when it was last reached; nil: not since the start
	Written  *time.Time     `json:"written,omitempty"` // when this node last stored its head
	Heads    []StoreHead    `json:"heads"`
	Problems []StoreProblem `json:"problems"`

	// Traffic since the start.
	Requests      uint64 `json:"requests"`
	BytesSent     uint64 `json:"bytes_sent"`
	BytesReceived uint64 `json:"bytes_received"`

	// Root is the Roots.State of this node's head. It is known only inside the daemon.
	Root string `json:"-"`
}

// MaxPending is how many paths Store.Pending names at most.
const MaxPending = 10

// Works reports whether the node syncs with the store, and nothing has failed.
func (s *Store) Works() bool { return s != nil && s.Running && !s.Stopped && len(s.Problems) == 0 }

// A StoreHead is the snapshot that one machine keeps in a store.
type StoreHead struct {
	Node   string    `json:"node"`
	Name   string    `json:"name"`
	Self   bool      `json:"self"`
	Number uint64    `json:"number"`
	Time   time.Time `json:"time"` // by that machine's clock
}

// A StoreProblem is a failure of a store.
type StoreProblem struct {
	Cause  string `json:"cause"`
	Remedy string `json:"remedy,omitempty"` // "" if the cause includes it
}

func (p StoreProblem) String() string {
	if p.Remedy == "" {
		return p.Cause
	}
	return p.Cause + "; " + p.Remedy
}

// StoreAccess is what a user enters to reach a store. It prints as its address alone.
type StoreAccess struct {
	Address              string // a directory's must be absolute
	AccessKey, SecretKey string // only for S3
	Phrase               string
}

func (a StoreAccess) String() string { return a.Address }

// StoreAccessOf reads the fields of a StoreAccess from a form.
func StoreAccessOf(values url.Values) (a StoreAccess) {
	a.fields(&form{body: values, reading: true})
	return a
}

func (a *StoreAccess) fields(f *form) {
	if f.reading { // keys and phrases are not accepted in a URL, which might be logged
		f = &form{Values: f.body, reading: true}
	}
	f.field("address", &a.Address)
	f.field("access-key", &a.AccessKey)
	f.field("secret-key", &a.SecretKey)
	f.field("phrase", &a.Phrase)
}

// StoreJoin is the result of joining a store. With a Preview, the folder is not empty, and nothing has changed.
type StoreJoin struct {
	Preview *StorePreview `json:"preview,omitempty"`
}

// A StorePreview describes the merge of a folder with the newest head of a store. A merge deletes nothing.
type StorePreview struct {
	Files     int        `json:"files"` // in the store
	Bytes     int64      `json:"bytes"`
	Held      int        `json:"held"` // paths here that are held, and therefore not compared
	Same      int        `json:"same"`
	OnlyHere  StorePaths `json:"only_here"`
	OnlyThere StorePaths `json:"only_there"`
	Differing StorePaths `json:"differing"`
}

// StorePaths counts files, and names the first few.
type StorePaths struct {
	Count    int      `json:"count"`
	Examples []string `json:"examples"`
}

// StoreCheck is the result of reading a whole store.
type StoreCheck struct {
	Heads    int            `json:"heads"`
	Segments int            `json:"segments"`
	Packs    int            `json:"packs"`
	Files    int            `json:"files"`
	Bytes    int64          `json:"bytes"`
	Problems []StoreProblem `json:"problems"`
}

// A StoreUser is a node's API for its folder's encrypted store. A method that needs one returns ErrNotFound if
// there is none.
type StoreUser interface {
	// Store describes the store. A node that is not syncing with it reads the heads first.
	Store(ctx context.Context) (Store, error)
	// PrepareStore checks that a store can be created, and returns a new recovery phrase. It changes nothing.
	PrepareStore(ctx context.Context, a StoreAccess) (phrase string, err error)
	// CreateStore creates a store with that phrase. The upload goes on in the background.
	CreateStore(ctx context.Context, a StoreAccess) error
	// JoinStore starts to use an existing store, or replaces the address and the keys of the one in use. Without merge
	// it returns a preview instead, if the folder has files that were never shared with the store's members.
	JoinStore(ctx context.Context, a StoreAccess, merge bool) (StoreJoin, error)
	// SyncStore returns when the changes in the store are applied here, and this folder's are stored.
	SyncStore(ctx context.Context) error
	// FlushStore prepares for a stop: it uploads for a few seconds, small changes first, and then describes the store.
	FlushStore(ctx context.Context) (Store, error)
	// CheckStore reads and verifies every object.
	CheckStore(ctx context.Context) (StoreCheck, error)
	// ResumeStore keeps a store that has stopped because one of its writers was removed.
	ResumeStore(ctx context.Context) error
	// RemoveStore removes the store from the members for good, and deletes its keys here. Its objects stay.
	RemoveStore(ctx context.Context) error
	// WaitStored is Daemon.Wait, followed by SyncStore if the node uses a store. Then no peer needs to be connected.
	WaitStored(ctx context.Context, path string) error
}
