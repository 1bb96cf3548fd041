package capacity

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"resonate/pkg/fs/durable"
)

// A pool has the parts of a folder: its directories on the disks of a pool that names them. A replacement disk has no
// such part, or a new one, whatever its size.
type pool struct {
	list     func() []string // returns nil if the parts are not known
	file     string
	accepted []string
	atScan   []string
}

func loadPool(state string, list func() []string) pool {
	p := pool{list: list, file: filepath.Join(state, "pool")}
	if text, _ := os.ReadFile(p.file); len(text) > 0 { // without it, the next scan's parts are accepted
		p.accepted = strings.Split(string(text), "\x00")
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
	if err := durable.ReplaceFile(p.file, []byte(strings.Join(now, "\x00"))); err != nil {
		return fmt.Errorf("save the disks of the folder's pool: %w", err)
	}
	p.accepted = now
	return nil
}
