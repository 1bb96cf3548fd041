// Package folder manages a synced folder on this disk. It knows which node the folder belongs to, which paths in it are
// resonate's own, and which paths its rules ignore. It reads, writes and copies files. It knows nothing of trees,
// peers or cluster locks. Package historydir keeps the folder's replaced and deleted files.
//
// Claim returns a Folder. Its methods are safe for concurrent use, unless they say otherwise.
//
// Each of these rules has one place:
//
//   - Every file that resonate keeps, here and in the state directory: doc_files.go, and package statefile.
//   - A record says what the disk did, not what was asked of it: readback.go. Which bits of a mode the disk stores:
//     [Folder.StoredMode].
//   - Which patterns outlast a conflict or a peer's rename: rules_missingfile.go. Which directories are left out:
//     selection.go.
package folder

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"resonate/internal/folder/samefile"
	"resonate/internal/folder/statefile"
	"resonate/pkg/fs/safefs"
	"resonate/syncproto/sshconn"
)

// Resonate's own paths in the folder. Nothing below StateDir is ever synchronised.
const (
	StateDir      = ".resonate"
	lockPath      = StateDir + "/lock"
	TmpDir        = StateDir + "/tmp"
	HistoryDir    = StateDir + "/history"
	WatchDir      = StateDir + "/watch" // sentinels of the watcher
	PatchDir      = StateDir + "/patch" // versions of the history that are being patched
	UnstorableDir = StateDir + "/shelf" // synced contents whose names this disk cannot store, by hash
	gitIgnorePath = StateDir + "/.gitignore"
)

// The paths of the state files in the folder.
var (
	MarkerPath        = statefile.FolderMarker.Name
	GenerationPath    = statefile.Generation.Name
	HistoryFormatPath = statefile.HistoryFormat.Name
	NoGitignorePath   = statefile.NoGitignore.Name
	controlPath       = statefile.Control.Name
	stateNotePath     = statefile.StateNote.Name
	expelledPath      = statefile.Expelled.Name
)

// Options name the folder and resonate's base directories. Dir, StateHome and Log must be set.
type Options struct {
	Dir        string
	StateHome  string // $XDG_STATE_HOME
	ConfigHome string // $XDG_CONFIG_HOME, or ""
	RuntimeDir string // $XDG_RUNTIME_DIR, or ""
	Fresh      bool   // start as a new node
	Witness    bool   // Dir holds no user files
	KeepOwner  bool   // sync owner and group, setuid and setgid bits, and capabilities
	Modes      LocalModes
	Log        *slog.Logger
	Fault      func(safefs.Label) error // for tests: fails a file operation, or exits the process at it
}

// A Folder is a claimed folder. No other daemon can claim it until it is closed.
type Folder struct {
	Root     *safefs.Root
	Marker   Marker // not safe for concurrent use
	Identity *sshconn.Identity
	State    string // this node's state directory
	Rules    *Rules
	Owners   Owners
	Shown    ShownModes
	Turn     IOPriority
	NewRoot  bool // the root is a different directory than at the last start
	NewNode  bool // the identity was made at this start
	Portable bool // State is in the folder: see IsPortable

	// MayLackFiles is set if a missing file need not be a deletion: the folder was removed, and its user may have
	// cleared it out; or it is a copy at another path, which may be incomplete.
	MayLackFiles bool

	// NoHardLinks is set if the file system refuses them, or shows them as different files; a node probes that.
	NoHardLinks bool
	// NoLinkTimes is set if setting the time of a symbolic link sets that of its target, as on sshfs. It is probed too.
	NoLinkTimes bool
	// DatesArrivals is set on a disposable node: its files have the time of their arrival, and not that of their entry.
	DatesArrivals atomic.Bool
	// Volume says what a file's ID proves here. It follows from the file system's type, until a node probes it.
	Volume samefile.Volume

	o         Options
	rulesIn   string      // from Peek: the state directory with the patterns that a new node would keep
	lock      *os.File    // held
	seen      safefs.Info // of the marker, when it was last read
	run       [4]byte     // distinguishes this run's temporary file names from those of other runs
	temps     atomic.Uint64
	splitting sync.Mutex // held while a large file is hashed on all CPUs
}

// open opens the directory of a folder, and calls enter, which finds its State. It then reads the rules.
func open(o Options, enter func(fo *Folder, dir string) error) (*Folder, error) {
	dir, err := filepath.Abs(o.Dir)
	if err != nil {
		return nil, err
	}
	fo := &Folder{o: o, Turn: CurrentIOPriority(), Portable: IsPortable(dir) && !o.Fresh}
	if fo.Root, err = safefs.Open(dir); err != nil {
		return nil, err
	}
	if o.KeepOwner && fo.Root.Limits().NoOwners {
		fo.Close()
		return nil, fmt.Errorf("folder %s: this system cannot store owners: remove -keep-owner; other machines still keep theirs", dir)
	}
	fo.Volume.Renumbers = fo.Root.MayLackIDs()
	rand.Read(fo.run[:])
	fo.Root.SetFault(o.Fault)
	fo.Root.Capabilities = o.KeepOwner // like setuid bits
	fo.Root.Seen = fo.Shown.Of
	if err = enter(fo, dir); err == nil {
		fo.findModeless()
		fo.Rules, err = newRules(fo.Root, cmp.Or(fo.rulesIn, fo.State), o)
	}
	if err == nil {
		fo.Rules.seen.volume = &fo.Volume
	}
	if err != nil {
		fo.Close()
		return nil, err
	}
	return fo, nil
}
