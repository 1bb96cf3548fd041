package main

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"resonate/internal/test/level"
)

var lazyModelSeeds = flag.Int("lazy-model-seeds", 2, "TestMountModelLazy runs with this `number` of seeds")

// lazyNode is the node of a model that runs with -lazy.
const lazyNode = 1

// TestMountModelLazy is TestMountModel with one node that has -lazy and a cache of one byte. Daemons are killed, and
// the other node is away at times. Then a call may fail with EIO if it needs a content that is not downloaded.
func TestMountModelLazy(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	first := level.Seed(t)
	for seed := range uint64(*lazyModelSeeds) {
		seed += first
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			c := mounted(t, "a")
			c.expectIncidents("no peer that has it is connected")
			b := c.add("b", c.daemons...)
			b.args = []string{"-mount", "auto", "-lazy", "-cache-size", "1"}
			b.startMounted()
			m := &model{t: t, c: c, local: t.TempDir(), random: rand.New(rand.NewPCG(seed, 0)), lazy: true}
			for _, root := range []string{c.daemons[0].dir, m.local} {
				putFiles(t, root, map[string]string{"f": "1", "g": "22", "d/f": "333", "d/g": "4444", "e/f": "55555", "e/g": "666666"})
			}
			m.meet()
			defer m.closeAll()
			for range *modelSteps / 3 { // they take longer
				m.lazyStep()
			}
			m.closeAll()
			if m.offline {
				m.comeBack()
			}
			for _, view := range []string{c.daemons[0].dir, c.daemons[0].mount(), b.mount()} {
				m.compare("the whole tree in "+view, func(side int) (any, error) { return treeIn([]string{view, m.local}[side]) })
			}
		})
	}
}

func (m *model) lazyStep() {
	full, lazy := m.c.daemons[0], m.c.daemons[lazyNode]
	switch draw := m.random.IntN(100); {
	case draw < 4 && m.offline:
		m.comeBack()
	case draw < 2:
		m.awaitEviction()
		m.closeAt(0)
		m.unlockAll()
		m.calls = append(m.calls, "a goes away")
		[]func(){full.stop, full.kill}[draw]()
		m.offline = true
	case draw == 4:
		m.closeAt(lazyNode)
		m.unlockAll()
		m.calls = append(m.calls, "b is killed")
		lazy.kill()
		if lazy.startMounted(); !m.offline {
			m.meet()
		}
	case draw < 7 && !m.offline:
		m.awaitEviction()
	case draw < 22:
		m.renameInLazy()
	case draw < 27:
		m.compareNames()
	default:
		m.step()
	}
}

// meet waits until the nodes have found each other.
func (m *model) meet() {
	m.t.Helper()
	defer func() {
		if m.t.Failed() {
			m.t.Log(strings.Join(m.calls, "\n"))
		}
	}()
	m.c.settled()
	m.c.until(2*time.Minute, func() error { return grantsLocks(m.t.Context(), m.c.daemons, true) })
}

func (m *model) comeBack() {
	m.calls = append(m.calls, "a comes back")
	m.c.daemons[0].startMounted()
	m.offline = false
	m.meet()
}

func (m *model) closeAt(node int) {
	for _, p := range slices.Clone(m.open) {
		if p.node == node {
			m.close(p)
		}
	}
}

func (m *model) unlockAll() {
	for _, p := range m.open {
		if p.locked {
			m.flock(p, unix.LOCK_UN)
		}
	}
}

// awaitEviction closes the files of the lazy node, and waits until it has evicted all.
func (m *model) awaitEviction() {
	for _, p := range slices.Clone(m.open) {
		if p.node == lazyNode && !p.dir {
			m.close(p)
		}
	}
	m.calls = append(m.calls, "b evicts")
	// After a round in which all files were open, the next one is ten seconds later. That is not waited for.
	_ = eventually(1500*time.Millisecond, func() error {
		list, err := namesIn(m.c.daemons[lazyNode].dir)
		if slices.ContainsFunc(list, func(line string) bool { return strings.Contains(line, " -r") && !strings.HasSuffix(line, " 0") }) {
			return fmt.Errorf("downloaded: %q", list)
		}
		return err
	})
}

// renameInLazy makes the renames that have rules of their own for files that are not downloaded.
func (m *model) renameInLazy() {
	from, to, flags := m.fileName(), m.fileName(), []uint{0, 0, unix.RENAME_NOREPLACE, unix.RENAME_EXCHANGE}[m.random.IntN(4)]
	dirs := m.random.IntN(3) == 0
	if dirs {
		from, to = m.pick("d", "e"), m.pick("d", "e")
	}
	if dirs || flags == unix.RENAME_EXCHANGE { // peers get these as single changes, which open files do not follow
		m.closeAt(0)
	}
	m.change(lazyNode, fmt.Sprintf("b-resonate: rename %s %s %#x", from, to, flags), func(side int) (any, error) {
		root := []string{m.c.daemons[lazyNode].mount(), m.local}[side]
		return nil, unix.Renameat2(unix.AT_FDCWD, filepath.Join(root, from), unix.AT_FDCWD, filepath.Join(root, to), flags)
	})
}

// compareNames compares the lazy node's tree without downloading anything.
func (m *model) compareNames() {
	m.compare("the names in b-resonate", func(side int) (any, error) {
		return namesIn([]string{m.c.daemons[lazyNode].mount(), m.local}[side])
	})
}

// namesIn is treeIn with sizes in place of contents.
func namesIn(dir string) ([]string, error) {
	return describeTree(dir, func(_ string, info os.FileInfo) any {
		if info.IsDir() {
			return ""
		}
		return info.Size()
	})
}

// lacks reports whether the content of a path in the lazy mount cannot be had now. The first time, it checks that a
// call which needs it fails with EIO. That takes two seconds.
func (m *model) lacks(path string) bool {
	if !m.offline {
		return false
	}
	state := make([]byte, 20)
	if n, err := unix.Getxattr(path, "user.resonate.state", state); err != nil || string(state[:n]) != "elsewhere" {
		return false
	}
	if !m.refused {
		m.refused = true
		m.compare("read offline "+path, func(side int) (any, error) {
			if side == 1 {
				return nil, unix.EIO
			}
			return os.ReadFile(path)
		})
	}
	return true
}
