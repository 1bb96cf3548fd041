package folder

import (
	"cmp"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"resonate/pkg/fs/durable"
)

// controlSocket names the daemon's socket in the state directory. It is used if there is no runtime directory.
const controlSocket = "control.sock"

// ControlSocket returns where the daemon of the folder dir listens for commands, whether it still runs or not.
func ControlSocket(dir string) (string, error) {
	text, err := durable.ReadFile(filepath.Join(dir, controlPath))
	socket := strings.TrimSuffix(string(text), "\n")
	if err == nil && IsPortable(dir) {
		err = checkCarriedSocket(dir, socket)
	}
	if err == nil && isUnclaimedCopy(dir) { // the socket is that of the original
		return "", fs.ErrNotExist
	}
	return socket, err
}

// ControlSockets returns the command sockets of all of a user's daemons, whether these still run or not. runtimeDir may
// be "".
func ControlSockets(stateHome, runtimeDir string) []string {
	all, _ := filepath.Glob(filepath.Join(stateHome, programDir, "*", controlSocket)) // fails only for a bad pattern
	if runtimeDir != "" {
		more, _ := filepath.Glob(filepath.Join(runtimeDir, programDir, "*.sock"))
		all = append(all, more...)
	}
	return all
}

// Folders returns the folder paths of the user's nodes, whether these still exist or not.
func Folders(stateHome string) []string {
	var all []string
	for _, state := range statesIn(filepath.Join(stateHome, programDir)) {
		if folder := recordedPlace(state); folder != "" {
			all = append(all, folder)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// WasHere reports whether the user has had a synced folder at the absolute path dir, even if only a carried one.
func WasHere(dir, stateHome string) bool {
	return slices.Contains(Folders(stateHome), dir) || WasPortable(dir, stateHome)
}

// StateOf returns the state directory of the node that has the folder dir, whether it runs or not.
func StateOf(dir, stateHome string) (string, error) {
	m, err := ReadMarker(dir)
	if err != nil {
		return "", err
	}
	return filepath.Join(statesHome(dir, stateHome), m.Node.String()), nil
}

// SocketPath returns where the daemon of this folder should listen for commands.
func (fo *Folder) SocketPath() string {
	if fo.Portable { // its disk may not have sockets
		return filepath.Join(cmp.Or(fo.o.RuntimeDir, fo.o.StateHome), programDir, "carried", carriedSocket(fo.Root.Name()))
	}
	if fo.o.RuntimeDir != "" {
		return filepath.Join(fo.o.RuntimeDir, programDir, fo.Marker.Node.String()+".sock")
	}
	return filepath.Join(fo.State, controlSocket)
}

// NoteSocket writes SocketPath into the folder, for ControlSocket.
func (fo *Folder) NoteSocket() error { return fo.replaceSmall(controlPath, fo.SocketPath()+"\n") }
