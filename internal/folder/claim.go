package folder

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"resonate/internal/folder/statefile"
	"resonate/merkle"
	"resonate/pkg/fs/durable"
	"resonate/pkg/fs/private"
	"resonate/pkg/fs/safefs"
	"resonate/pkg/text/quote"
	"resonate/syncproto/sshconn"
)

// Claim opens and locks the folder at o.Dir. It finds the folder's node, or makes a new one.
func Claim(o Options) (*Folder, error) { return open(o, (*Folder).claim) }

func (fo *Folder) claim(dir string) error {
	if err := checkUser(dir, fo.o.StateHome); err != nil {
		return err
	}
	known, err := fo.admit(dir, !fo.o.Witness)
	if err != nil {
		return err
	}
	if err := fo.prepare(); err != nil {
		return fmt.Errorf("folder %s cannot be written: %w; make it writable for this user", dir, err)
	}
	if err := fo.lockFolder(dir); err != nil {
		return err
	}
	if err := fo.Root.ProbeChmod("place.chmod", fo.lock); err != nil {
		fo.o.Log.Warn("cannot determine whether this file system allows chmod", "dir", dir, "cause", err)
	}
	if err := fo.Root.ProbeExchange("exchange.probe", fo.TempName()+Partial, fo.TempName()+Partial); err != nil {
		fo.o.Log.Warn("cannot test whether this file system can exchange two files: a file is absent for an instant while it is replaced",
			"dir", dir, "cause", err)
	}
	if err := fo.loadIdentity(known); err != nil {
		return err
	}
	if f := fo.Marker.Folder; !f.Shared && !f.ID.HasGitDefault() { // an earlier release has made it, and it is not final
		fo.Marker.Folder = newFolder()
		if err := fo.WriteMarker(); err != nil {
			return err
		}
	}
	if err := errors.Join(fo.recordPlace(), fo.noteCarried()); err != nil {
		return err
	}
	fo.copyMarker()
	fo.notifyOuter()
	return nil
}

// checkUser refuses a folder whose node belongs to another user. For root, the node's state directory decides, and
// without one the folder's StateDir. The owner of the other files does not matter.
func checkUser(dir, stateHome string) error {
	ours := filepath.Join(dir, StateDir)
	state, err := StateOf(dir, stateHome)
	if owner := private.OtherOwner(ours); owner != "" && errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("%s belongs to the user %s: run resonate as that user; or, to sync the folder as this user, "+
			"give it that directory with chown -R", ours, owner)
	}
	if err == nil && (recordedPlace(state) != "" || IsPortable(dir)) {
		return private.CheckRoot(state)
	}
	return private.CheckRoot(ours)
}

// admit reads the marker, and reports whether there is one. If not, it fails unless dir may become a new folder.
func (fo *Folder) admit(dir string, userFiles bool) (known bool, err error) {
	known, err = fo.readMarker()
	if err == nil && !known && !fo.o.Fresh {
		err = missingMarker(fo.o, dir)
	}
	if err == nil && !known && userFiles {
		err = errors.Join(refuseOurs(fo.o, dir), refuseNested(fo.o, dir))
	}
	return known, err
}

// enclosing returns the nearest synced folder at or above dir, "" if there is none.
func enclosing(dir string) string {
	for {
		if _, err := os.Lstat(filepath.Join(dir, MarkerPath)); err == nil {
			return dir
		}
		up := filepath.Dir(dir)
		if up == dir {
			return ""
		}
		dir = up
	}
}

// ReadSmall returns the first 64 KiB of one of resonate's own files.
func ReadSmall(root *safefs.Root, path string) (string, error) {
	f, err := root.OpenFile(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, 64<<10))
	return string(b), err
}

// missingMarker refuses a folder that has no marker but was synced at this path before. That is what an unmounted disk
// or an emptied folder looks like, and neither must be mistaken for deletions.
func missingMarker(o Options, dir string) error {
	if WasHere(dir, o.StateHome) {
		return fmt.Errorf("folder %s was synced here before, but its marker %s is gone: if its disk is not mounted, "+
			"mount it. To get the files back from another machine, run resonate invite there, and the join command that it prints "+
			"here. If you sync it with -peer, repeat this command once with -fresh instead. Nothing is deleted on any machine", dir, MarkerPath)
	}
	return nil
}

// MembersPath returns the file in a node's state directory that lists the members of its cluster.
func MembersPath(state string) string { return statefile.Members.Path(state) }

// recordPlace stores the folder's path in the state directory, in case its marker is lost.
func (fo *Folder) recordPlace() error {
	if fo.Portable || recordedPlace(fo.State) == fo.Root.Name() {
		return nil
	}
	return statefile.Place.Write(fo.State, []byte(fo.Root.Name()+"\n"))
}

// recordedPlace returns the folder path stored in a state directory. The path identifies a folder better than the
// device number, which may change at each boot.
func recordedPlace(state string) string {
	return strings.TrimSuffix(statefile.Place.Text(state), "\n")
}

// prepare creates resonate's own directories and files in the folder.
func (fo *Folder) prepare() error {
	for _, d := range []string{TmpDir, HistoryDir, WatchDir} {
		if err := fo.Root.MkdirAll("place.mkdir", d, 0o700); err != nil {
			return err
		}
	}
	if err := fo.Root.Hide("place.hide", StateDir); err != nil {
		fo.o.Log.Debug("cannot hide resonate's directory", "dir", fo.Root.Name(), "cause", err)
	}
	if err := fo.hideFromGit(); err != nil {
		return err
	}
	if f, err := fo.Root.Create("place.lock", lockPath, 0o600); err == nil {
		f.Close()
	} else if !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

// ErrInUse means that another process has locked the folder.
var ErrInUse = errors.New("in use by another resonate")

func (fo *Folder) lockFolder(dir string) (err error) {
	fo.lock, err = fo.Root.Lock("place.flock", lockPath)
	if errors.Is(err, safefs.ErrLocked) {
		return fmt.Errorf("folder %s is %w: stop that one first (resonate stop %s)", dir, ErrInUse, quote.ShellPath(dir))
	}
	return cannotLock(dir, err)
}

// cannotLock explains a lock error that leaves open whether another daemon uses the folder.
func cannotLock(dir string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("folder %s cannot be locked against a second resonate: %w; over NFS, mount it with local_lock=flock, or enable locking on the server", dir, err)
}

// hideFromGit keeps git from adding or cleaning away StateDir, if the folder is a git work tree.
func (fo *Folder) hideFromGit() error {
	if info, err := fo.Root.Lstat(gitIgnorePath); err == nil && info.Size > 0 { // a user may have written more to it
		return nil
	}
	return fo.replaceSmall(gitIgnorePath, "*\n")
}

// loadIdentity finds this node's key and state. A folder that was copied, or whose state is gone, becomes a new node.
func (fo *Folder) loadIdentity(known bool) error {
	info, err := fo.Root.Info()
	if err != nil {
		return err
	}
	birth := safefs.Birth(fo.Root.Name())
	previous := LastState(fo.Root.Name(), fo.o.StateHome)
	if fo.o.Fresh {
		if err := fo.renewCarried(); err != nil {
			return err
		}
	}
	home := statesHome(fo.Root.Name(), fo.o.StateHome)
	state := filepath.Join(home, fo.Marker.Node.String())
	if known && !fo.o.Fresh && fo.belongsTo(state) {
		if _, err := os.Stat(statefile.Key.Path(state)); err == nil {
			fo.State, fo.MayLackFiles = state, IsRemoved(state) || fo.isCopyElsewhere(state)
			fo.Identity, err = sshconn.LoadOrCreateIdentity(statefile.Key.Path(state))
			if err == nil && nodeID(fo.Identity.ID()) != fo.Marker.Node {
				err = fmt.Errorf("key %s/key does not belong to the node that its directory is named after; start with -fresh to become a new node", state)
			}
			if err != nil || fo.Portable || fo.Marker.madeFor(info, birth) && fo.Marker.Birth == birth {
				return err
			}
			fo.NewRoot = !fo.Marker.madeFor(info, birth)
			fo.Marker.Device, fo.Marker.Inode, fo.Marker.Birth = info.Device, info.Inode, birth
			return fo.WriteMarker()
		}
	}
	if known && !fo.o.Fresh {
		fo.o.Log.Warn("this folder is a copy, or has lost its state: it becomes a new node; nothing is deleted", "dir", fo.o.Dir)
	}
	if !known {
		fo.Marker.Folder = newFolder()
	}
	if err := fo.newIdentity(home); err != nil {
		return err
	}
	if err := fo.keepOwnRules(previous); err != nil {
		return fmt.Errorf("keep this machine's ignore patterns: %w", err)
	}
	if err := fo.noteFormer(previous, info, birth); err != nil {
		return err
	}
	fo.Marker.Node, fo.NewNode = nodeID(fo.Identity.ID()), true
	fo.Marker.Device, fo.Marker.Inode, fo.Marker.Birth = info.Device, info.Inode, birth
	return fo.WriteMarker()
}

// belongsTo reports whether the folder belongs to the node that its marker names, whose state directory is state. It
// does if it is at that node's recorded path, even on another disk, or if it was moved. A copy does not, as long as the
// original exists. A carried folder always does: its copy has the state too, like the clone of a machine.
func (fo *Folder) belongsTo(state string) bool {
	if fo.Portable {
		return true
	}
	before := resolved(recordedPlace(state))
	if before == resolved(fo.Root.Name()) {
		return true
	}
	if there, err := os.Stat(before); err == nil && hasMarkerOf(before, fo.Marker.Node.String()) {
		here, err := os.Stat(fo.Root.Name())
		return err == nil && os.SameFile(here, there) // the same directory under another name
	}
	_, err := os.Stat(statefile.Key.Path(state))
	return err == nil
}

// isCopyElsewhere reports whether the folder is neither at the path that a state directory records, nor the directory
// that its marker was made for. A move to another disk makes such a copy.
func (fo *Folder) isCopyElsewhere(state string) bool {
	info, err := fo.Root.Info()
	if err != nil || fo.Portable || resolved(recordedPlace(state)) == resolved(fo.Root.Name()) {
		return false
	}
	birth := safefs.Birth(fo.Root.Name())
	sameDisk := fo.Marker.Birth == birth && birth != 0 || fo.Marker.Device == info.Device
	return !fo.Marker.madeFor(info, birth) || !sameDisk
}

// newIdentity creates a key, and a state directory named after its ID.
func (fo *Folder) newIdentity(home string) error {
	if err := private.MkdirAll(home); err != nil {
		return fmt.Errorf("create state directory: %w", err)
	}
	tmp, err := os.MkdirTemp(home, "new-")
	if err != nil {
		return fmt.Errorf("create state directory: %w", err)
	}
	if fo.Identity, err = sshconn.LoadOrCreateIdentity(statefile.Key.Path(tmp)); err != nil {
		return err
	}
	fo.State = filepath.Join(home, nodeID(fo.Identity.ID()).String())
	return durable.Rename(tmp, fo.State)
}

// replaceSmall atomically replaces one of resonate's own small files with text.
func (fo *Folder) replaceSmall(path, text string) error {
	tmp := TmpDir + "/" + filepath.Base(path) + Partial
	if err := fo.Root.Remove("place.remove", tmp); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	f, err := fo.Root.Create("place.create", tmp, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
		err = fo.Root.Move("place.move", tmp, path)
	}
	if errors.Is(err, fs.ErrExist) {
		if err = fo.Root.Exchange("place.exchange", tmp, path); err == nil {
			return fo.Root.Remove("place.remove", tmp)
		}
	}
	if err != nil {
		_ = fo.Root.Remove("place.remove", tmp) // if this fails, the next call removes it
	}
	return err
}

// Close unlocks and closes the folder.
func (fo *Folder) Close() {
	if fo.lock != nil {
		fo.lock.Close()
	}
	fo.Root.Close()
}

// nodeID shortens a key's fingerprint to the node's ID.
func nodeID(id sshconn.NodeID) merkle.NodeID { return merkle.NodeID(id[:merkle.NodeIDSize]) }

// Visit opens and locks a folder that belongs to a node already. It changes nothing.
func Visit(o Options) (*Folder, error) { return open(o, (*Folder).visit) }

func (fo *Folder) visit(dir string) error {
	if err := checkUser(dir, fo.o.StateHome); err != nil {
		return err
	}
	known, err := fo.readMarker()
	if err != nil {
		return err
	}
	if !fo.findState(known) {
		return fmt.Errorf("folder %s was never synced here, so it has no index to check; start the daemon on it first", dir)
	}
	fo.lock, err = fo.Root.Lock("place.flock", lockPath)
	if errors.Is(err, safefs.ErrLocked) {
		return fmt.Errorf("folder %s is %w, which does not respond: stop that one first, or try again", dir, ErrInUse)
	}
	return cannotLock(dir, err)
}

// findState sets State to that of the marker's node. It reports whether the folder is known, and belongs to that node.
func (fo *Folder) findState(known bool) bool {
	fo.State = filepath.Join(statesHome(fo.Root.Name(), fo.o.StateHome), fo.Marker.Node.String())
	return known && fo.belongsTo(fo.State)
}

// Peek opens a folder for reading, without locking or changing it. It refuses the folders that Claim refuses. NewNode
// is set if Claim would make a new node; State then names no directory. Identity is always nil. The rules have the
// patterns in exclude too, as EnsureOwn adds them.
func Peek(o Options, exclude []string) (*Folder, error) {
	fo, err := open(o, (*Folder).peek)
	if err == nil && len(exclude) > 0 {
		fo.Rules.assumeOwn(exclude)
	}
	return fo, err
}

func (fo *Folder) peek(dir string) error {
	known, err := fo.admit(dir, true)
	if err == nil {
		known = fo.findState(known && !fo.o.Fresh)
	}
	if fo.NewNode = !known; fo.NewNode {
		fo.State = filepath.Join(fo.o.StateHome, programDir, "none")
		fo.rulesIn = fo.inheritedRules(LastState(dir, fo.o.StateHome))
	} else if info, err := fo.Root.Info(); err == nil {
		fo.NewRoot = !fo.Marker.madeFor(info, safefs.Birth(fo.Root.Name()))
		fo.MayLackFiles = IsRemoved(fo.State) || fo.isCopyElsewhere(fo.State)
	}
	return err
}
