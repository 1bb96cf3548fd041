package reconcile

import (
	"errors"
	"slices"
)

// A Policy says how the node that holds a path's lock resolves a conflict there. Without a lock it is always KeepCopy.
type Policy int

// The policies.
const (
	KeepMerged Policy = iota // merge texts if their base is known and the changes do not touch; else KeepCopy
	KeepCopy                 // one keeps the name, the other becomes a conflict copy
	KeepLatest               // the latest change keeps the name, the other goes to the history
)

var policies = []string{"merge", "copy", "latest"}

// String returns p as a flag value.
func (p Policy) String() string { return policies[p] }

// MarshalText implements encoding.TextMarshaler.
func (p Policy) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (p *Policy) UnmarshalText(text []byte) error {
	i := slices.Index(policies, string(text))
	if i < 0 {
		return errors.New("want merge, copy or latest")
	}
	*p = Policy(i)
	return nil
}
