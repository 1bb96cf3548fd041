//go:build linux

package main

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"resonate/internal/test/level"
	"resonate/internal/test/safety"
)

var (
	seedFlag  = flag.Int64("seed", 0, "run the random operations from this seed on; alone, if -seeds is not given")
	seedsFlag = flag.Int64("seeds", 0, "run the random operations with so many seeds; 0: 2")
)

// operations is how many a random run makes in all.
var operations = flag.Int("operations", 5000, "make so many random operations with each seed")

// TestRandomOperations has three users work on three nodes at once, with the same few names, while one of the daemons
// is killed and started again and again. At the end all folders are equal, and nothing that a user wrote is lost.
func TestRandomOperations(t *testing.T) {
	level.Soak(t)
	if testing.Short() {
		t.Skip("takes some seconds for each seed")
	}
	t.Parallel()
	eachSeed(t, randomRun)
}

// eachSeed runs a test with each seed that the flags name.
func eachSeed(t *testing.T, run func(*testing.T, int64)) {
	first, n := max(*seedFlag, 1), *seedsFlag
	switch {
	case *seedFlag != 0:
		n = max(n, 1)
	case n == 0:
		n = 2
	}
	for seed := first; seed < first+n; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel() // most of the time is spent waiting
			run(t, seed)
		})
	}
}

func randomRun(t *testing.T, seed int64) {
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("again: go test -tags soak ./cmd/resonate -race -run 'TestRandomOperations$' -seed %d", seed)
		}
	})
	c := newCluster(t)
	a := c.add("a")
	b := c.add("b", a)
	x := c.add("c", b, a)
	owns := seed%2 == 0 && os.Geteuid() == 0
	for _, d := range []*daemon{a, b, x} {
		if owns {
			d.args = append(d.args, "-keep-owner")
		}
		d.start()
	}
	j := newJudge()
	var users sync.WaitGroup
	often := drawOften(seed)
	for i, d := range c.daemons {
		u := &user{
			d: d, j: j, rand: rand.New(rand.NewPCG(uint64(seed), uint64(i))), seed: seed, often: often, owns: owns, fresh: map[uint64]string{},
		}
		users.Go(func() { u.work(*operations / len(c.daemons)) })
		t.Cleanup(func() { keepLog(t, d.name+".user", u.did.Bytes()) })
	}
	done := make(chan struct{})
	go func() { users.Wait(); close(done) }()
	begun := time.Now()
	kills := killAgainAndAgain(c.daemons[int(seed)%len(c.daemons)], done)
	worked := time.Since(begun)
	c.mustAgree()
	c.mustHaveSameAttributes(owns)
	synced := time.Since(begun) - worked
	if lost := j.lost(t, c.dirs()); len(lost) > 0 {
		safety.Errorf(t, "lost %d of %d contents:\n%s", len(lost), len(j.written), strings.Join(lost, "\n"))
		c.explain()
	}
	c.mustStandStill(time.Second)
	t.Logf("%d contents written, %d kills; %v of work, agreed after %v", len(j.written), kills,
		worked.Round(time.Millisecond), synced.Round(time.Millisecond))
}

// killAgainAndAgain kills and starts d until done is closed, and at least three times. Each time d gets a moment to
// come to terms with the others, or not.
func killAgainAndAgain(d *daemon, done <-chan struct{}) (kills int) {
	for {
		_ = d.wait(time.Duration(kills%3) * 250 * time.Millisecond)
		d.kill()
		kills++
		d.start()
		select {
		case <-done:
			if kills >= 3 {
				return kills
			}
		default:
		}
	}
}

// A user works on a folder through the file system alone.
type user struct {
	d     *daemon
	j     *judge
	rand  *rand.Rand
	seed  int64
	often []int             // how often, against the others, each operation is done
	owns  bool              // owners are kept
	fresh map[uint64]string // by inode, files that got another name which the daemon may not have seen yet: the name they had. nil: it has
	count int

	picked []string // by the operation under way
	did    bytes.Buffer
}

// work performs n successful operations in bursts. Between bursts it briefly waits for the peers.
func (u *user) work(n int) {
	for n > 0 {
		for range 1 + u.rand.IntN(48) {
			if u.operation() {
				n--
			}
		}
		if u.d.wait(time.Duration(u.rand.IntN(120))*time.Millisecond) == nil {
			clear(u.fresh)
		}
	}
}

// userOperations are what users do; some of it more often.
var userOperations = []struct {
	name  string
	often int
	do    func(*user) bool
}{
	{"create", 4, (*user).create}, {"overwrite", 2, (*user).overwrite}, {"append", 2, (*user).append}, {"truncate", 1, (*user).truncate},
	{"rename over", 2, (*user).renameOver}, {"move", 3, (*user).move}, {"swap", 1, (*user).swap}, {"remove all", 1, (*user).removeAll},
	{"remove", 2, (*user).remove}, {"mkdir", 3, (*user).mkdir}, {"chmod", 1, (*user).chmod}, {"symlink", 1, (*user).symlink},
	{"change kind", 1, (*user).changeKind}, {"set attribute", 2, (*user).setAttribute}, {"drop attribute", 1, (*user).dropAttribute},
	{"set ACL", 1, (*user).setACL}, {"punch", 1, (*user).punch}, {"chown", 1, (*user).chown}, {"link", 2, (*user).hardLink},
}

// drawOften returns how often each operation is done with a seed: some much more often than others, which are left out.
// Alone with few others, an operation meets what it hardly ever does among all (Groce et al., Swarm Testing, 2012).
func drawOften(seed int64) []int {
	draw := rand.New(rand.NewPCG(uint64(seed), 1<<32))
	often := make([]int, len(userOperations))
	for i, op := range userOperations {
		often[i] = op.often * []int{0, 1, 1, 5}[draw.IntN(4)]
		if op.name == "create" || op.name == "remove" { // there is always something that can be done
			often[i] = max(often[i], op.often)
		}
	}
	return often
}

// operation does one thing, and reports whether it did: there may be nothing to do it to.
func (u *user) operation() bool {
	sum := 0
	for _, often := range u.often {
		sum += often
	}
	n := u.rand.IntN(sum)
	for i, op := range userOperations {
		if n -= u.often[i]; n < 0 {
			begun := time.Now()
			u.picked = u.picked[:0]
			did := op.do(u)
			if did {
				fmt.Fprintf(&u.did, "%s %6v %s %q\n", begun.UTC().Format("15:04:05.000000"), time.Since(begun).Round(time.Microsecond), op.name, u.picked)
			}
			return did
		}
	}
	panic("no such operation")
}

// pick notes which path an operation is about, for the log of a run that failed.
func (u *user) pick(path string) string {
	rel, _ := filepath.Rel(u.d.dir, path)
	u.picked = append(u.picked, rel)
	return path
}

// path picks one of a few names: users are to meet.
func (u *user) path() string { return u.pick(u.anyPath()) }

func (u *user) anyPath() string {
	dirs := []string{"", "", "d", "d", "d/e", "f", "f/g"}
	names := []string{"a", "b", "c", "n1.txt", "n2.txt"}
	if u.rand.IntN(6) == 0 {
		names = oddNames
	}
	if u.rand.IntN(3) == 0 { // a rarely used one, so that later operations do not hide a fault
		return filepath.Join(u.d.dir, fmt.Sprint("seldom", u.rand.IntN(200)))
	}
	return filepath.Join(u.d.dir, dirs[u.rand.IntN(len(dirs))], names[u.rand.IntN(len(names))])
}

// dir picks a directory's name; some are those of files, too.
func (u *user) dir() string {
	dirs := []string{"d", "d/e", "f", "f/g", "d/e/h", "c", "d/c"}
	return u.pick(filepath.Join(u.d.dir, dirs[u.rand.IntN(len(dirs))]))
}

// bytes are unlike any others.
func (u *user) bytes() []byte {
	u.count++
	b := fmt.Appendf(nil, "seed %d, %s, %d\n", u.seed, u.d.name, u.count)
	size := u.rand.IntN(3000)
	switch u.rand.IntN(30) {
	case 0:
		size = u.rand.IntN(400_000)
	case 1:
		size = 0
	}
	pad := make([]byte, size)
	for i := range pad {
		pad[i] = byte(u.rand.Uint32())
	}
	return append(b, pad...)
}

func (u *user) wrote(data []byte, how, path string) {
	if len(data) > 0 {
		rel, _ := filepath.Rel(u.d.dir, path)
		u.j.wrote(u.d.name, contentOf(data), fmt.Sprintf("%s %s, number %d, %d bytes", how, rel, u.count, len(data)))
	}
}

// away runs op, which removes the file at path, and notifies the judge if that was the file that the user saw.
func (u *user) away(path string, op func() error) error {
	w, err := see(path)
	if err != nil {
		return err
	}
	err = op()
	if w.gone() {
		u.j.replaced(u.d.name, w.content)
	}
	return err
}

func (u *user) create() bool { return u.createAt(u.path(), "created") }

func (u *user) createAt(path, how string) bool {
	data := u.bytes()
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o644)
	if err != nil {
		return false
	}
	defer f.Close()
	if _, err := f.Write(data); err != nil {
		return false
	}
	u.wrote(data, how, path)
	return true
}

// inPlace changes a file in place. What it held before is replaced, and read from that very file.
func (u *user) inPlace(how string, change func(f *os.File, old []byte) error) bool {
	path := u.path()
	fd, err := unix.Open(path, unix.O_RDWR|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return false
	}
	f := os.NewFile(uintptr(fd), path)
	defer f.Close()
	if u.unseen(path) {
		return false
	}
	old, err := readAll(f)
	if err != nil || change(f, old) != nil {
		return false
	}
	now, err := readAll(f)
	if err != nil || bytes.Equal(old, now) {
		return false
	}
	u.j.replaced(u.d.name, contentOf(old))
	u.wrote(now, how, path)
	return true
}

func readAll(f *os.File) ([]byte, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	b := make([]byte, info.Size())
	_, err = f.ReadAt(b, 0)
	return b, err
}

func (u *user) overwrite() bool {
	data := u.bytes()
	return u.inPlace("overwrote", func(f *os.File, _ []byte) error {
		_, err := f.WriteAt(data, 0)
		return errors.Join(err, f.Truncate(int64(len(data))))
	})
}

func (u *user) append() bool {
	data := u.bytes()
	return u.inPlace("appended to", func(f *os.File, old []byte) error {
		_, err := f.WriteAt(data, int64(len(old)))
		return err
	})
}

func (u *user) truncate() bool {
	return u.inPlace("truncated", func(f *os.File, old []byte) error {
		return f.Truncate(u.rand.Int64N(int64(len(old)) + 1))
	})
}

// renameOver saves a file as editors do: beside, and then renamed into place.
func (u *user) renameOver() bool {
	path, data := u.path(), u.bytes()
	temp := filepath.Join(filepath.Dir(path), fmt.Sprintf(".save-%s-%d", u.d.name, u.count))
	if os.WriteFile(temp, data, 0o600) != nil {
		return false
	}
	u.wrote(data, "saved", path)
	return u.away(path, func() error { return os.Rename(temp, path) }) == nil // else it stays beside
}

func (u *user) move() bool {
	from, to := u.path(), u.path()
	if u.rand.IntN(3) == 0 {
		from, to = u.dir(), u.dir()
	}
	return from != to && u.away(to, func() error { return os.Rename(from, to) }) == nil
}

func (u *user) swap() bool {
	a, b := u.path(), u.path()
	if u.rand.IntN(3) == 0 {
		a, b = u.dir(), u.dir()
	}
	return a != b && unix.Renameat2(unix.AT_FDCWD, a, unix.AT_FDCWD, b, unix.RENAME_EXCHANGE) == nil
}

func (u *user) remove() bool { return u.unlink(u.path()) }

func (u *user) unlink(path string) bool {
	return u.away(path, func() error { return unix.Unlink(path) }) == nil
}

func (u *user) removeAll() bool { return u.removeTree(u.dir()) }

// removeTree is rm -r, with a look at each file before it goes.
func (u *user) removeTree(dir string) bool {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return false
	}
	for _, e := range entries {
		if path := filepath.Join(dir, e.Name()); e.IsDir() {
			u.removeTree(path)
		} else {
			u.unlink(path)
		}
	}
	return unix.Rmdir(dir) == nil
}

func (u *user) mkdir() bool { return os.Mkdir(u.dir(), 0o755) == nil }

func (u *user) chmod() bool {
	path, mode := u.path(), []fs.FileMode{0o644, 0o600, 0o755, 0o444}[u.rand.IntN(4)]
	if u.rand.IntN(4) == 0 {
		path, mode = u.dir(), []fs.FileMode{0o755, 0o700, 0o500}[u.rand.IntN(3)]
	}
	info, err := os.Lstat(path)
	return err == nil && info.Mode().Type() != fs.ModeSymlink && !u.unseen(path) && os.Chmod(path, mode) == nil
}

func (u *user) symlink() bool { return u.symlinkAt(u.path()) }

func (u *user) symlinkAt(path string) bool {
	u.count++
	target := fmt.Sprintf("to-%d-%s-%d", u.seed, u.d.name, u.count)
	if os.Symlink(target, path) != nil {
		return false
	}
	u.j.wrote(u.d.name, contentOfLink(target), "linked "+path+" to "+target)
	return true
}

// changeKind replaces a file, directory or link with one of another kind.
func (u *user) changeKind() bool {
	path := u.path()
	info, err := os.Lstat(path)
	switch {
	case err != nil:
		return false
	case info.IsDir():
		return u.removeTree(path) && u.createAt(path, "put in place of a directory")
	case !u.unlink(path):
		return false
	case u.rand.IntN(2) == 0:
		return os.Mkdir(path, 0o755) == nil
	}
	return u.symlinkAt(path)
}
