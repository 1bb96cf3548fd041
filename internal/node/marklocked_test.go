package node

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"resonate/internal/control"
)

// marks has a machine mark what others hold.
func marks(o *Options) { o.MarkLocked = true }

// modes waits until the files of m have these modes.
func (m *testNode) modes(what string, want map[string]fs.FileMode) {
	m.t.Helper()
	eventually(m.t, what, func() string {
		for path, mode := range want {
			if info, err := os.Lstat(filepath.Join(m.dir, path)); err != nil || info.Mode() != mode {
				return fmt.Sprintf("%s: %s is %v, %v; want %v", m.name, path, info, err, mode)
			}
		}
		return ""
	})
}

func (m *testNode) chmod(path string, mode fs.FileMode) {
	m.t.Helper()
	if err := os.Chmod(filepath.Join(m.dir, path), mode); err != nil {
		m.t.Fatal(err)
	}
}

// unlocks ends a lock of m's.
func (m *testNode) unlocks(l control.Lock) {
	m.t.Helper()
	if err := m.Locks().Unlock(m.t.Context(), l.ID); err != nil {
		m.t.Fatal(err)
	}
}

// checks has m verify its folder against its index.
func (m *testNode) checks() {
	m.t.Helper()
	err := m.Replica().Check(m.t.Context(), control.CheckOptions{Read: true}, func(rep control.CheckReport) error {
		if d := rep.Difference; d != nil {
			m.t.Errorf("check of %s: %+v", m.name, d)
		}
		return nil
	})
	if err != nil {
		m.t.Fatal(err)
	}
}
