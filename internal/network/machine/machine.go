// Package machine knows which nodes run on the same machine, so that a user can name, re-address and remove a machine
// once for all folders.
//
// A machine is a key of one user account. It labels nodes, and grants nothing: each folder keeps its own members. The
// daemons and commands of one user share a Store, which has this machine's key and settings, and what its folders have
// learned about other machines. Nothing in a Store is ever sent to a peer, except the name and the public key.
//
// Each of these rules has one place:
//
//   - Which machine a node belongs to: learn.go. Where its nodes are dialled: addresses.go.
//   - A machine's name, and which machine a user means: names.go.
//   - What a removal covers, and when a machine still has folders: remove.go.
//   - What follows when another member removes a machine: suspend.go.
package machine

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"

	"resonate/pkg/fs/flock"
	"resonate/pkg/fs/private"
)

// A Store is the files of one user's machine. Several processes may use it at once.
type Store struct {
	StateHome  string // $XDG_STATE_HOME
	ConfigHome string // $XDG_CONFIG_HOME
}

var errNoHome = errors.New("there is no home directory")

// Dir returns the machine's state directory.
func (s Store) Dir() string { return filepath.Join(s.StateHome, "resonate", "machine") }

// Name returns what this machine calls itself: the name in its settings, or else the host name.
func (s Store) Name() string {
	host, _ := os.Hostname()
	return cmp.Or(fitName(s.chosenName()), fitName(host))
}

// locked creates a directory below home, and calls do while no other caller has it locked.
func locked(home, path string, do func() error) error {
	if home == "" {
		return errNoHome
	}
	if err := private.MkdirAll(path); err != nil {
		return err
	}
	lock, err := flock.Dir(path)
	if err != nil {
		return err
	}
	defer lock.Close()
	return do()
}
