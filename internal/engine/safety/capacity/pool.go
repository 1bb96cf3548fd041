package capacity

import (
	"slices"
	"strings"

	"resonate/internal/folder/statefile"
)

// This file detects a replaced disk of a pool, whatever its size. capacity.go describes the whole.

// A pool tracks the parts of a folder: its directories on the single disks, each identified by its path and creation
// time. A replacement disk has no such directory, or a newer one.
type pool struct {
	list     func() []string // returns nil if the parts are not known
	state    string
	accepted []string
	atScan   []string
}

func loadPool(state string, list func() []string) pool {
	p := pool{list: list, state: state}
	if text := statefile.Pool.Text(state); text != "" { // without the file, the next complete scan saves the list
		p.accepted = strings.Split(text, "\x00")
	}
	return p
}

func (p *pool) lacksPart() bool { return len(p.accepted) > 0 && lacksAny(p.list(), p.accepted) }

func lacksAny(parts, wanted []string) bool {
	return parts != nil && slices.ContainsFunc(wanted, func(part string) bool { return !slices.Contains(parts, part) })
}

func (p *pool) accept() error {
	now := p.list()
	if now == nil || lacksAny(now, p.atScan) || slices.Equal(now, p.accepted) {
		return nil
	}
	if err := statefile.Pool.Write(p.state, []byte(strings.Join(now, "\x00"))); err != nil {
		return err
	}
	p.accepted = now
	return nil
}
