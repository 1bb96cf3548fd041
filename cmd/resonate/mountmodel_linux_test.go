package main

import (
	"crypto/sha256"
	"errors"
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
	"resonate/internal/test/safety"
)

var (
	modelSeeds = flag.Int("model-seeds", 4, "TestMountModel runs with this `number` of seeds")
	modelSteps = flag.Int("model-steps", 300, "and makes this `number` of calls with each")

	slowModelSeeds = flag.Int("slow-model-seeds", 3, "TestMountModelOnASlowLine runs with this `number` of seeds")
	slowModelSteps = flag.Int("slow-model-steps", 200, "and makes this `number` of calls with each")
)

// TestMountModel makes random system calls through two mounts and their plain folders, and the same calls in a local
// directory. Results and errors have to be equal. Files, maps, directories and locks stay open in the mounts while the
// other node edits, renames, replaces and deletes.
func TestMountModel(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	first := level.Seed(t)
	for seed := range uint64(*modelSeeds) {
		seed += first
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			m := &model{t: t, c: mounted(t, "a", "b"), local: t.TempDir(), random: rand.New(rand.NewPCG(seed, 0))}
			m.run(*modelSteps)
		})
	}
}

// TestMountModelOnASlowLine is TestMountModel on a slow line, with files of several MB, while a program has locked an
// unrelated file.
func TestMountModelOnASlowLine(t *testing.T) {
	level.Soak(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	first := level.Seed(t)
	for seed := range uint64(*slowModelSeeds) {
		seed += first
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			c := mountedApart(t, slowLine, "a", "b")
			m := &model{t: t, c: c, local: t.TempDir(), random: rand.New(rand.NewPCG(seed, 0)), large: true}
			lock := lockUnrelated(c, int(seed%2))
			putFiles(t, m.local, unrelatedFiles())
			m.run(*slowModelSteps)
			if err := lock.excludes(); err != nil {
				t.Error(err)
			}
		})
	}
}

// run makes a number of calls, and then compares all views.
func (m *model) run(steps int) {
	defer m.closeAll()
	for range steps {
		m.step()
	}
	m.closeAll()
	for _, view := range m.c.views() {
		m.compare("the whole tree in "+view, func(side int) (any, error) { return treeIn([]string{view, m.local}[side]) })
	}
}

// A model is two nodes, and the local directory that they are compared with. Of each pair of things, the first is the
// node's, and the second is local.
type model struct {
	t      *testing.T
	c      *cluster
	local  string
	random *rand.Rand
	open   []*openPair
	calls  []string
	large  bool // some files have several MB

	lazy    bool // see TestMountModelLazy
	offline bool // only the lazy node runs
	refused bool // a read has failed for that reason
}

// An openPair is a file or a directory that is open in a mount, and locally.
type openPair struct {
	name   string
	node   int
	fd     [2]int
	locks  bool   // it has asked for a lock
	inode  uint64 // in the mount, when it was opened
	dir    bool
	mapped [2][]byte
	locked bool
}

// compare makes a call on both sides, and reports whether it has succeeded.
func (m *model) compare(what string, call func(side int) (any, error)) bool {
	m.t.Helper()
	var outcome [2]string
	var err error
	for side := range outcome {
		var result any
		var errno unix.Errno
		if result, err = call(side); errors.As(err, &errno) {
			result = errno
		} else if err != nil {
			result = err
		}
		outcome[side] = fmt.Sprintf("%q", fmt.Sprint(result))
	}
	m.calls = append(m.calls, what+" = "+outcome[1])
	if outcome[0] != outcome[1] {
		safety.Fatalf(m.t, "%s\ngot %s", strings.Join(m.calls, "\n"), outcome[0])
	}
	return err == nil
}

// change is compare for a call that changes something at a node. The other node's locks would refuse that, so they end
// before. Afterwards the other node has the change.
func (m *model) change(node int, what string, call func(side int) (any, error)) (ok bool) {
	m.t.Helper()
	for _, p := range m.open {
		if p.locked && p.node != node {
			m.flock(p, unix.LOCK_UN)
		}
	}
	if ok = m.compare(what, call); ok && !m.offline {
		m.closeAwaited(1 - node)
		for _, d := range []*daemon{m.c.daemons[node], m.c.daemons[1-node]} {
			if err := d.wait(time.Minute); err != nil {
				m.t.Fatalf("after %s: %v", what, err)
			}
		}
		// To write over a peer's version without having read it would be a conflict.
		_, _ = treeIn(m.c.daemons[1-node].dir) // a lazy node may evict a file meanwhile
		m.closeSharedOrphans()
	}
	return ok
}

// closeAwaited closes the files of a node that the other has deleted or replaced, and that were never locked. The
// change waits for that.
func (m *model) closeAwaited(node int) {
	for _, p := range slices.Clone(m.open) {
		var st unix.Stat_t
		if p.node == node && !p.dir && !p.locks && unix.Fstat(p.fd[1], &st) == nil && st.Nlink == 0 {
			m.close(p)
		}
	}
}

// closeSharedOrphans closes a deleted file on one node if both have it open: each has a file of its own from then on.
func (m *model) closeSharedOrphans() {
	nodeOf := make(map[uint64]int)
	for _, p := range slices.Clone(m.open) {
		var st unix.Stat_t
		if unix.Fstat(p.fd[1], &st) != nil || st.Nlink > 0 {
			continue
		}
		if node, seen := nodeOf[st.Ino]; seen && node != p.node {
			m.close(p)
		} else {
			nodeOf[st.Ino] = p.node
		}
	}
}

func (m *model) step() {
	switch draw := m.random.IntN(10); {
	case draw < 2 && len(m.open) < 8:
		m.openOne()
	case draw < 6 && len(m.open) > 0:
		if p := m.open[m.random.IntN(len(m.open))]; p.dir {
			m.useDirectory(p)
		} else {
			m.useFile(p)
		}
	default:
		m.useName()
	}
}

// pickNode returns a node that runs.
func (m *model) pickNode() int {
	if m.offline {
		return lazyNode
	}
	return m.random.IntN(2)
}

func (m *model) pick(list ...string) string { return list[m.random.IntN(len(list))] }
func (m *model) fileName() string           { return m.pick("", "", "d/", "e/") + m.pick("f", "g") }
func (m *model) text() []byte               { return fmt.Appendf(nil, "<%d>", len(m.calls)) }

// content returns what a whole file is to contain.
func (m *model) content() []byte {
	if !m.large || m.random.IntN(3) > 0 {
		return m.text()
	}
	return append(m.text(), incompressible(m.random.Uint64(), 2e6+m.random.IntN(2e6))...)
}

// offset returns a place in a file of a size: near its start, or in a large file often anywhere.
func (m *model) offset(size int64) int64 {
	if size > mapSize && m.random.IntN(3) > 0 {
		return m.random.Int64N(size)
	}
	return m.random.Int64N(20)
}

// abridged returns a short content as it is, and of a long one its length and hash.
func abridged(content []byte) string {
	if len(content) < 200 {
		return string(content)
	}
	return fmt.Sprintf("%d bytes, %.8x", len(content), sha256.Sum256(content))
}

// useName makes a call with a path, in any of the four views.
func (m *model) useName() {
	node, name, other, text := m.pickNode(), m.fileName(), m.fileName(), m.content()
	view := m.pick(m.c.daemons[node].dir, m.c.daemons[node].mount())
	if m.lazy && node == lazyNode { // its plain folder is a cache
		view = m.c.daemons[node].mount()
	}
	in := func(side int, name string) string { return filepath.Join([]string{view, m.local}[side], name) }
	change := func(what string, call func(side int) error) {
		m.change(node, filepath.Base(view)+": "+what, func(side int) (any, error) { return nil, call(side) })
	}
	dir, otherDir := m.pick("d", "e"), m.pick("d", "e", "d/e")
	switch m.random.IntN(12) {
	case 0, 1:
		change("overwrite "+name, func(side int) error { return os.WriteFile(in(side, name), text, 0o644) })
	case 2, 3:
		change("replace "+name, func(side int) error {
			if err := os.WriteFile(in(side, name+".new"), text, 0o644); err != nil {
				return err
			}
			return unix.Rename(in(side, name+".new"), in(side, name))
		})
	case 4:
		change("rename "+name+" "+other, func(side int) error { return unix.Rename(in(side, name), in(side, other)) })
	case 5:
		change("unlink "+name, func(side int) error { return unix.Unlink(in(side, name)) })
	case 6:
		change("mkdir "+dir, func(side int) error { return unix.Mkdir(in(side, dir), 0o755) })
	case 7:
		if _, err := os.Stat(in(1, otherDir)); err != nil {
			change("rename "+dir+" "+otherDir, func(side int) error { return unix.Rename(in(side, dir), in(side, otherDir)) })
		} else {
			change("rm -r "+otherDir, func(side int) error { return os.RemoveAll(in(side, otherDir)) })
		}
	case 8:
		mode := []uint32{0o644, 0o644, 0o444, 0o600}[m.random.IntN(4)]
		change(fmt.Sprintf("chmod %o %s", mode, name), func(side int) error { return unix.Chmod(in(side, name), mode) })
	case 9:
		size := m.random.Int64N(20)
		if size > 0 && m.lacks(in(0, name)) {
			return
		}
		change(fmt.Sprint("truncate ", name, " ", size), func(side int) error { return unix.Truncate(in(side, name), size) })
	default:
		if m.offline {
			m.compareNames()
			return
		}
		m.compare("the whole tree in "+filepath.Base(view), func(side int) (any, error) { return treeIn(in(side, "")) })
	}
}

// treeIn describes all that is below a directory.
func treeIn(dir string) ([]string, error) {
	return describeTree(dir, func(path string, _ os.FileInfo) any {
		content, _ := os.ReadFile(path) // a directory has none
		return abridged(content)
	})
}

func describeTree(dir string, more func(path string, info os.FileInfo) any) (list []string, err error) {
	err = filepath.WalkDir(dir, func(path string, e os.DirEntry, err error) error {
		if err != nil || path == dir {
			return err
		}
		if e.Name() == ".resonate" {
			return filepath.SkipDir
		}
		info, err := e.Info()
		if err != nil {
			return err
		}
		list = append(list, fmt.Sprintf("%s %v %v", path[len(dir):], info.Mode(), more(path, info)))
		return nil
	})
	return list, err
}

func (m *model) openOne() {
	p := &openPair{node: m.pickNode(), name: m.fileName()}
	flags := unix.O_RDWR | []int{0, unix.O_CREAT, unix.O_CREAT | unix.O_APPEND, unix.O_CREAT | unix.O_EXCL}[m.random.IntN(4)]
	if p.dir = m.random.IntN(5) == 0; p.dir {
		p.name, flags = m.pick("d", "e"), unix.O_RDONLY|unix.O_DIRECTORY
	}
	roots := []string{m.c.daemons[p.node].mount(), m.local}
	path := p.name
	if flags&unix.O_EXCL == 0 && m.lacks(filepath.Join(roots[0], path)) {
		return
	}
	p.name = fmt.Sprintf("#%d of %s", len(m.calls), m.c.daemons[p.node].name)
	if m.change(p.node, fmt.Sprintf("%s: open %s %#o", p.name, path, flags), func(side int) (_ any, err error) {
		p.fd[side], err = unix.Open(filepath.Join(roots[side], path), flags|unix.O_CLOEXEC, 0o644)
		return nil, err
	}) {
		var st unix.Stat_t
		_ = unix.Fstat(p.fd[0], &st) // else the next fstat differs
		p.inode, m.open = st.Ino, append(m.open, p)
	}
}

func (m *model) close(p *openPair) {
	m.calls = append(m.calls, p.name+": close")
	for side, fd := range p.fd {
		if p.mapped[side] != nil {
			_ = unix.Munmap(p.mapped[side])
		}
		_ = unix.Flock(fd, unix.LOCK_UN) // a child of this process may have the descriptor for a moment
		unix.Close(fd)
	}
	m.open = slices.DeleteFunc(m.open, func(o *openPair) bool { return o == p })
}

func (m *model) closeAll() {
	for len(m.open) > 0 {
		m.close(m.open[0])
	}
}

func (m *model) useDirectory(p *openPair) {
	name, text := m.pick("f", "g"), m.text()
	switch m.random.IntN(5) {
	case 0:
		m.close(p)
	case 1:
		m.change(p.node, p.name+": unlinkat "+name, func(side int) (any, error) { return nil, unix.Unlinkat(p.fd[side], name, 0) })
	case 2:
		if m.lacks(fmt.Sprintf("/proc/self/fd/%d/%s", p.fd[0], name)) {
			return
		}
		m.change(p.node, p.name+": write to "+name, func(side int) (any, error) {
			fd, err := unix.Openat(p.fd[side], name, unix.O_WRONLY|unix.O_CREAT|unix.O_APPEND|unix.O_CLOEXEC, 0o644)
			if err != nil {
				return nil, err
			}
			defer unix.Close(fd)
			return unix.Write(fd, text)
		})
	default:
		m.compare(p.name+": fstatat "+name, func(side int) (any, error) {
			var st unix.Stat_t
			err := unix.Fstatat(p.fd[side], name, &st, 0)
			return st.Size, err
		})
	}
}

// mapSize is the length of a mapping, and of a read.
const mapSize = 4096

func (m *model) useFile(p *openPair) {
	var local unix.Stat_t
	_ = unix.Fstat(p.fd[1], &local)
	text, at := m.text(), m.offset(local.Size)
	switch draw := m.random.IntN(14); {
	case draw == 0:
		m.close(p)
	case draw < 6 && local.Nlink == 0: // see TestFileInTheHistoryRefusesWrites in fusefs
	case draw < 4:
		m.change(p.node, fmt.Sprint(p.name, ": pwrite at ", at), func(side int) (any, error) { return unix.Pwrite(p.fd[side], text, at) })
	case draw == 4:
		m.change(p.node, fmt.Sprint(p.name, ": ftruncate ", at), func(side int) (any, error) { return nil, unix.Ftruncate(p.fd[side], at) })
	case draw == 5:
		m.change(p.node, p.name+": fchmod, fsync", func(side int) (any, error) {
			return nil, errors.Join(unix.Fchmod(p.fd[side], 0o640), unix.Fsync(p.fd[side]))
		})
	case draw == 6 && p.locked:
		m.flock(p, unix.LOCK_UN)
	case draw < 8 && local.Nlink > 0 && !m.offline:
		m.flock(p, unix.LOCK_EX|unix.LOCK_NB)
	case draw < 10 && local.Size > 0:
		m.useMap(p, int(min(local.Size, mapSize)), local.Nlink > 0)
	default:
		from := at - at%mapSize
		m.compare(fmt.Sprint(p.name, ": fstat, pread at ", from), func(side int) (any, error) {
			var st unix.Stat_t
			buf := make([]byte, mapSize)
			err := unix.Fstat(p.fd[side], &st)
			n, readErr := unix.Pread(p.fd[side], buf, from)
			sameNumber := side == 1 || st.Ino == p.inode
			return fmt.Sprintf("%o %d %d %v %s", st.Mode, st.Nlink, st.Size, sameNumber, abridged(buf[:max(n, 0)])), errors.Join(err, readErr)
		})
	}
}

func (m *model) flock(p *openPair, how int) {
	p.locks = p.locks || how != unix.LOCK_UN
	if m.compare(fmt.Sprint(p.name, ": flock ", how), func(side int) (any, error) { return nil, unix.Flock(p.fd[side], how) }) {
		p.locked = how != unix.LOCK_UN
	}
}

func (m *model) useMap(p *openPair, size int, writable bool) {
	m.compare(p.name+": size", func(side int) (any, error) { // as a program must, which uses a map of a file that grows
		var st unix.Stat_t
		err := unix.Fstat(p.fd[side], &st)
		return st.Size, err
	})
	switch at, letter := m.random.IntN(size), byte('A'+m.random.IntN(26)); {
	case p.mapped[0] == nil:
		m.compare(p.name+": mmap", func(side int) (_ any, err error) {
			p.mapped[side], err = unix.Mmap(p.fd[side], 0, mapSize, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
			return nil, err
		})
	case m.random.IntN(2) == 0 && writable:
		m.change(p.node, fmt.Sprint(p.name, ": store at ", at), func(side int) (any, error) {
			p.mapped[side][at] = letter
			return nil, unix.Msync(p.mapped[side], unix.MS_SYNC)
		})
	default:
		m.compare(p.name+": load", func(side int) (any, error) { return abridged(p.mapped[side][:size]), nil })
	}
}
