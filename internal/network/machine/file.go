package machine

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"sync/atomic"
	"syscall"
	"time"

	"resonate/internal/folder/statefile"
	"resonate/internal/network/members"
	"resonate/merkle"
	"resonate/pkg/sys/errkind"
)

// parsed is the text of a file, and its meaning.
type parsed struct {
	text  []byte
	known *Known
}

// lastParsed lets the folders of one process share a Known, and tells them cheaply that it has not changed.
var lastParsed atomic.Pointer[parsed]

// Load returns what is known. That is empty, but not nil, after an error.
func (s Store) Load() (*Known, error) {
	p, err := s.load()
	return p.known, err
}

func (s Store) load() (parsed, error) {
	var text []byte
	var err error
	if s.StateHome != "" {
		text, err = statefile.Known.Read(s.Dir())
	}
	if err != nil && !errkind.Is(err, syscall.ENOTDIR) {
		return parsed{known: newKnown()}, fmt.Errorf("read the list of machines: %w", err)
	}
	if last := lastParsed.Load(); last != nil && bytes.Equal(last.text, text) {
		return *last, nil
	}
	k, err := parseKnown(text)
	if err != nil {
		return parsed{known: newKnown()}, statefile.Known.Damaged(statefile.Known.Path(s.Dir()), err)
	}
	lastParsed.Store(&parsed{text, k})
	return parsed{text, k}, nil
}

func newKnown() *Known { return &Known{Folders: map[string]string{}, of: map[string]*Machine{}} }

// parseKnown reads and validates the file. No text means that nothing is known.
func parseKnown(text []byte) (*Known, error) {
	k := newKnown()
	if len(text) == 0 {
		return k, nil
	}
	if err := json.Unmarshal(text, k); err != nil {
		return nil, err
	}
	if k.Folders == nil {
		k.Folders = map[string]string{}
	}
	for _, m := range k.Machines {
		if m == nil || !m.valid() {
			return nil, errors.New("a machine is invalid")
		}
		for _, n := range m.Nodes {
			if n == nil || !n.valid() || k.of[n.ID] != nil {
				return nil, errors.New("a node is invalid, or listed twice")
			}
			k.of[n.ID] = m
		}
	}
	return k, nil
}

func (m *Machine) valid() bool {
	key, err := hex.DecodeString(m.Key)
	return validTimes(m.Removed) && validTimes(m.Heard...) && (err == nil && len(key) == len(members.Key{}) || m.Key == "" && len(m.Nodes) > 0)
}

func (n *Node) valid() bool {
	_, err := merkle.ParseNodeID(n.ID)
	for _, in := range n.In {
		if in == nil || !validTimes(in.Time) {
			return false
		}
	}
	return err == nil && (n.Suspended == nil || validTimes(n.Suspended.At))
}

// validTimes reports whether the times can be encoded again. Not each time that can be decoded can.
func validTimes(times ...time.Time) bool {
	_, err := json.Marshal(times)
	return err == nil
}

func (k *Known) encode() []byte {
	if len(k.Folders)+len(k.Machines) == 0 {
		return nil
	}
	text, _ := json.MarshalIndent(k, "", "\t") // its times are valid
	return append(text, '\n')
}

// Update changes what is known, atomically, and returns the result. change may be called twice. If the result cannot be
// stored, it is still returned, with the error.
func (s Store) Update(change func(*Known) error) (*Known, error) {
	before, after, err := s.changed(change)
	if err != nil || bytes.Equal(before.text, after.text) { // the usual case, which needs no lock
		return before.known, err
	}
	var refused error
	err = locked(s.StateHome, s.Dir(), func() error {
		if before, after, refused = s.changed(change); refused != nil || bytes.Equal(before.text, after.text) {
			return nil
		}
		lastParsed.Store(&parsed{after.text, after.known})
		return statefile.Known.Write(s.Dir(), after.text)
	})
	if err != nil {
		return after.known, fmt.Errorf("store the list of machines: %w", err)
	}
	return after.known, refused
}

// changed returns the file as it is, and as it would be after a change.
func (s Store) changed(change func(*Known) error) (before, after parsed, err error) {
	if before, err = s.load(); err != nil {
		return before, before, err
	}
	k, _ := parseKnown(before.text) // a copy
	k.own = s.Name()
	if err := change(k); err != nil {
		return before, before, err
	}
	return before, parsed{k.encode(), k}, nil
}
