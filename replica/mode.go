package replica

import (
	"errors"
	"slices"
)

// A Mode says which way changes go between this node and its peers.
type Mode int

// The modes.
const (
	Both    Mode = iota
	Send         // local changes are published; peers' changes are not applied
	Receive      // peers' changes are applied; local ones are held (publish_receiveonly.go)
)

var modes = []string{"both", "send", "receive"}

// String returns m as a flag value.
func (m Mode) String() string { return modes[m] }

// MarshalText implements encoding.TextMarshaler.
func (m Mode) MarshalText() ([]byte, error) { return []byte(m.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (m *Mode) UnmarshalText(text []byte) error {
	i := slices.Index(modes, string(text))
	if i < 0 {
		return errors.New("want both, send or receive")
	}
	*m = Mode(i)
	return nil
}

// A Partition says what a node does with local changes while it is cut off from a majority, and gets no locks.
type Partition int

// The values of Partition.
const (
	Writable Partition = iota // they are published, and reconciled with other nodes' changes later
	ReadOnly                  // they wait
)

var partitions = []string{"writable", "readonly"}

// String returns p as a flag value.
func (p Partition) String() string { return partitions[p] }

// MarshalText implements encoding.TextMarshaler.
func (p Partition) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (p *Partition) UnmarshalText(text []byte) error {
	i := slices.Index(partitions, string(text))
	if i < 0 {
		return errors.New("want writable or readonly")
	}
	*p = Partition(i)
	return nil
}
