// Package hooks runs a user's commands when a folder changes.
//
// A folder's hooks are in a file in its node's state, which only the user's commands write: the daemon has no call that
// adds one. A Set runs them in the daemon. Its Trigger and Run also serve resonate on-change.
package hooks

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"resonate/internal/control"
	"resonate/internal/folder/statefile"
	"resonate/pkg/fs/flock"
	"resonate/pkg/fs/private"
)

// A Hook is a command that runs when the synced state at or below a path changes.
type Hook struct {
	Name    string   `json:"name"`
	Path    string   `json:"path"` // "": the whole folder
	Command []string `json:"command"`
	Seconds float64  `json:"timeout_seconds"`
}

var validName = regexp.MustCompile(`^[a-z0-9][a-z0-9_-]{0,63}$`)

func (h Hook) check() error {
	switch {
	case !validName.MatchString(h.Name):
		return fmt.Errorf("hook %.80q: want a name of small letters, digits, _ and -, 64 at most", h.Name)
	case len(h.Command) == 0 || h.Seconds <= 0:
		return fmt.Errorf("hook %s: want a command, and a time limit above 0", h.Name)
	case !utf8.ValidString(h.String()):
		return fmt.Errorf("hook %s: want a path and a command in UTF-8", h.Name)
	}
	return nil
}

// String identifies what the hook does.
func (h Hook) String() string { return h.Path + "\x00" + strings.Join(h.Command, "\x00") }

func (h Hook) timeout() time.Duration { return time.Duration(h.Seconds * float64(time.Second)) }

// List returns the hooks in a node's state directory, sorted by name.
func List(state string) (all []Hook, err error) {
	err = statefile.Hooks.LoadPrivate(state, private.NoWrite, func(text []byte) (err error) {
		all, err = decode(text)
		return err
	})
	return all, err
}

func decode(text []byte) (all []Hook, err error) {
	if err := json.Unmarshal(text, &all); err != nil {
		return nil, err
	}
	for i, h := range all {
		if err := h.check(); err != nil {
			return nil, err
		}
		if i > 0 && all[i-1].Name >= h.Name {
			return nil, errors.New("the names are not distinct and sorted")
		}
	}
	return all, nil
}

// Add stores a hook, in place of one with the same name.
func Add(state string, h Hook) error {
	if err := h.check(); err != nil {
		return fmt.Errorf("%w: %w", err, control.ErrBadArgument)
	}
	return update(state, h.Name, func(all []Hook, at int, found bool) ([]Hook, error) {
		if !found {
			return slices.Insert(all, at, h), nil
		}
		all[at] = h
		return all, nil
	})
}

// Remove removes a hook. It returns control.ErrNotFound if there is none of that name.
func Remove(state, name string) error {
	return update(state, name, func(all []Hook, at int, found bool) ([]Hook, error) {
		if !found {
			return nil, fmt.Errorf("hook %.80q: %w", name, control.ErrNotFound)
		}
		_ = os.Remove(outputFile(state, name)) // on Windows, a running command has it open
		_ = os.Remove(outputFile(state, name) + ".old")
		return slices.Delete(all, at, at+1), statefile.HookDone.For(name).Remove(state)
	})
}

// update stores what change makes of the hooks. It gets the place of a name among them.
func update(state, name string, change func(all []Hook, at int, found bool) ([]Hook, error)) error {
	lock, err := flock.Dir(state)
	if err != nil {
		return err
	}
	defer lock.Close()
	all, err := List(state)
	if err != nil {
		return err
	}
	at, found := slices.BinarySearchFunc(all, name, func(h Hook, name string) int { return strings.Compare(h.Name, name) })
	if all, err = change(all, at, found); err != nil {
		return err
	}
	return statefile.Hooks.WriteJSON(state, all)
}

// outputFile returns the file to which a hook's command prints. Each run empties it.
func outputFile(state, name string) string { return statefile.HookLog.For(name).Path(state) }
