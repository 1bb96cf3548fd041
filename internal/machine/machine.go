// Package machine knows which nodes run on the same machine, so that a user can name, re-address and remove a machine
// once for all folders.
//
// A machine is a key of one user account. It labels nodes, and grants nothing: each folder keeps its own members. The
// daemons and commands of one user share a Store, which has this machine's key and settings, and what its folders have
// learned about other machines. Nothing in a Store is ever sent to a peer, except the name and the public key.
package machine

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"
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
	settings, _ := s.Settings() // the host and resonate config report that
	host, _ := os.Hostname()
	return cmp.Or(fitName(settings.Name), fitName(host))
}

// lockTimeout bounds the wait for another process, which may be suspended.
const lockTimeout = 10 * time.Second

// locked creates a directory below home, and calls do while no other caller has it locked.
func locked(home, path string, do func() error) error {
	if home == "" {
		return errNoHome
	}
	if err := os.MkdirAll(path, 0o700); err != nil {
		return err
	}
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	defer dir.Close() // releases the lock
	for end := time.Now().Add(lockTimeout); ; time.Sleep(5 * time.Millisecond) {
		err := syscall.Flock(int(dir.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
		if err == nil {
			return do()
		}
		if !errors.Is(err, syscall.EWOULDBLOCK) || time.Now().After(end) {
			return fmt.Errorf("lock %s: %w", path, err)
		}
	}
}
