package folder

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"resonate/internal/folder/statefile"
	"resonate/pkg/fs/durable"
	"resonate/pkg/fs/private"
	"resonate/pkg/fs/safefs"
)

// A carried folder is on a disk that is taken from one machine to another. Its node's state is in the folder, so it is
// the same node wherever it is mounted. A machine keeps only the control socket, and a note of each path at which it
// has seen a carried folder.

const carriedDir = durable.CarriedDir

// IsPortable reports whether dir is a carried folder.
func IsPortable(dir string) bool {
	st, err := os.Lstat(filepath.Join(dir, carriedDir))
	return err == nil && st.IsDir()
}

// statesHome returns the directory that has the state directory of the folder dir.
func statesHome(dir, stateHome string) string {
	if IsPortable(dir) {
		return filepath.Join(dir, carriedDir)
	}
	return filepath.Join(stateHome, programDir)
}

// Carry makes o.Dir a carried folder with a new node. Its files stay, and so does the folder ID if it has a marker.
func Carry(o Options) error {
	o.Fresh = true
	fo, err := open(o, func(fo *Folder, dir string) error {
		fo.Portable = true
		return fo.claim(dir)
	})
	if err == nil {
		fo.Close()
	}
	return err
}

// renewCarried removes the state of an earlier carried node, and makes room for that of a new one if the folder is to
// be carried.
func (fo *Folder) renewCarried() error {
	if err := fo.removeCarried(); err != nil || !fo.Portable {
		return err
	}
	return fo.Root.MkdirAll("place.mkdir", carriedDir, 0o700)
}

// removeCarried removes the state that a carried folder has in itself.
func (fo *Folder) removeCarried() error {
	return os.RemoveAll(filepath.Join(fo.Root.Name(), carriedDir))
}

// placeName returns a file name that stands for the path dir.
func placeName(dir string) string {
	sum := sha256.Sum256([]byte(resolved(dir)))
	return hex.EncodeToString(sum[:10])
}

// carriedNote returns the file that says that a carried folder was at dir.
func carriedNote(dir string) *statefile.File { return statefile.Carried.For(placeName(dir)) }

// WasPortable reports whether this user has had a carried folder at the absolute path dir.
func WasPortable(dir, stateHome string) bool {
	return carriedNote(dir).Exists(filepath.Join(stateHome, programDir))
}

// noteCarried records whether the folder at this path is a carried one.
func (fo *Folder) noteCarried() error {
	dir := fo.Root.Name()
	note, states := carriedNote(dir), filepath.Join(fo.o.StateHome, programDir)
	switch {
	case fo.Portable == WasPortable(dir, fo.o.StateHome):
		return nil
	case !fo.Portable:
		return note.Remove(states)
	}
	if err := private.MkdirAll(states); err != nil {
		return fmt.Errorf("create state directory: %w", err)
	}
	return note.Write(states, []byte(dir+"\n"))
}

// carriedSocket returns the name of the control socket of the carried folder dir. It depends on the path, since a copy
// of the folder has the same node.
func carriedSocket(dir string) string { return placeName(dir) + ".sock" }

// checkCarriedSocket returns fs.ErrNotExist unless the socket that a carried folder names was opened at this path, and
// by a process that has not gone with its socket. After a crash, the folder names one of another machine or user.
func checkCarriedSocket(dir, socket string) error {
	if _, err := os.Lstat(socket); filepath.Base(socket) != carriedSocket(dir) || errors.Is(err, fs.ErrPermission) {
		return fs.ErrNotExist
	}
	return nil
}

// The modes of files and directories on a disk that stores none.
const plainFile, plainDir = 0o644, 0o755

// findModeless notes whether a carried folder's disk ignores modes, as exFAT does. The modes that it shows then depend
// on how each machine mounts it, and are often 777.
func (fo *Folder) findModeless() {
	if !fo.Portable {
		return
	}
	if fo.lock != nil {
		_ = fo.Root.Chmod("place.chmod", MarkerPath, 0o600) // a user may have changed it; a disk without modes may refuse
	}
	info, err := fo.Root.Lstat(MarkerPath)
	fo.Shown.modeless = err == nil && info.Mode&0o777 != 0o600
}

// Modeless reports whether the folder is carried on a disk that stores no modes.
func (fo *Folder) Modeless() bool { return fo.Shown.modeless }

// IsModeless is Modeless for a folder that is not open.
func IsModeless(dir string) bool {
	info, err := os.Lstat(filepath.Join(dir, MarkerPath))
	return err == nil && info.Mode().Perm() != 0o600 && IsPortable(dir)
}

// withPlainMode returns info with the usual mode of its kind.
func withPlainMode(info safefs.Info) safefs.Info {
	switch info.Kind {
	case safefs.File:
		info.Mode = plainFile
	case safefs.Dir:
		info.Mode = plainDir
	}
	return info
}
