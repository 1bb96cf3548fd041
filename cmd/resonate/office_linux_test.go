package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"resonate/internal/test/level"
	"resonate/internal/test/safety"
)

// TestOffice has three ordinary users, 40 ms apart, keep documents open under locks in their mounts. Meanwhile they
// save other files, and raise shared counters under four kinds of locks.
func TestOffice(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if !level.RanAsUser(t) {
		runOffice(t, officeSize{documents: 20, saves: 40, raises: 3})
	}
}

// TestFullOffice is TestOffice at full size, and each save has to arrive within a second. It needs an idle machine.
func TestFullOffice(t *testing.T) {
	level.Soak(t)
	if !level.RanAsUser(t) {
		runOffice(t, officeSize{documents: 200, saves: 2000, raises: 100, within: time.Second})
	}
}

type officeSize struct {
	documents, saves int
	raises           int           // of each counter, from each machine
	within           time.Duration // for a save to arrive; 0: not checked
}

const (
	officeDirs  = 10
	savedNames  = 301 // not a multiple of the number of machines, so each file is saved on all
	counterSize = 500_000
)

type office struct {
	*cluster
	officeSize
}

func runOffice(t *testing.T, size officeSize) {
	o := office{mountedApart(t, distance{rtt: 40 * time.Millisecond}, "a", "b", "c"), size}
	files := make(map[string]string)
	for n := range max(size.documents, officeDirs) {
		files[documentName(n)] = "a document"
	}
	for _, k := range lockKinds {
		files[k.name+"/counter"] = string(counterAt(0))
	}
	putFiles(t, o.daemons[0].mount(), files)
	o.mustAgree()
	o.openDocuments()
	o.save()
	o.count()
	o.mustBeLocked()
	o.mustAgree()
	if copies, _ := filepath.Glob(o.daemons[0].dir + "/*/*conflict*"); len(copies) > 0 {
		t.Errorf("there are conflict copies: %q", copies)
	}
}

func documentName(n int) string { return fmt.Sprintf("dir%d/document%d", n%officeDirs, n) }

// documentsOf returns the locks of the documents that are open on a machine, as holdOpen takes them.
func (o office) documentsOf(machine int) (locks []string) {
	for n := machine; n < o.documents; n += len(o.daemons) {
		locks = append(locks, []string{"fcntl:", "flock:"}[n%2]+documentName(n))
	}
	return locks
}

// onEach runs f for all machines at once.
func (o office) onEach(f func(machine int, d *daemon) error) error {
	var users errgroup.Group
	for i, d := range o.daemons {
		users.Go(func() error { return f(i, d) })
	}
	return users.Wait()
}

// openDocuments has each machine open and lock a third of the documents, until the test ends.
func (o office) openDocuments() {
	err := o.onEach(func(machine int, d *daemon) error {
		release, err := holdOpen(d.mount(), o.documentsOf(machine)...)
		o.t.Cleanup(release)
		return err
	})
	if err != nil {
		o.t.Fatal(err)
	}
}

// mustBeLocked fails the test unless another machine is refused the lock of each document.
func (o office) mustBeLocked() {
	err := o.onEach(func(machine int, d *daemon) error {
		return isLockedElsewhere(d.mount(), o.documentsOf((machine+1)%len(o.daemons))...)
	})
	if err != nil {
		o.t.Error(err)
	}
}

// save has all machines save files beside the documents, and measures how long each takes to reach both others.
func (o office) save() {
	var next atomic.Int64
	took := make([]time.Duration, o.saves)
	err := o.onEach(func(_ int, d *daemon) (err error) {
		for n := int(next.Add(1)) - 1; n < o.saves && err == nil; n = int(next.Add(1)) - 1 {
			begun := time.Now()
			err = o.saveOne(d, n)
			took[n] = time.Since(begun)
		}
		return err
	})
	if err != nil {
		o.t.Fatal(err)
	}
	slices.Sort(took)
	ms := func(i int) time.Duration { return took[i].Round(time.Millisecond) }
	o.t.Logf("%d saves beside %d open documents: median %v, 99%% within %v, slowest %v",
		o.saves, o.documents, ms(o.saves/2), ms(o.saves*99/100), ms(o.saves-1))
	if inTime, _ := slices.BinarySearch(took, o.within); o.within > 0 && inTime < o.saves {
		o.t.Errorf("%d saves took %v or longer", o.saves-inTime, o.within)
	}
}

// saveOne saves a file, in place or by a rename, and waits until it is in the other machines' folders.
func (o office) saveOne(d *daemon, n int) error {
	name := fmt.Sprintf("dir%d/saved%d", n%savedNames%officeDirs, n%savedNames)
	path, text := filepath.Join(d.mount(), name), []byte(strings.Repeat(fmt.Sprintln("save", n), 500))
	var err error
	if n%2 == 0 {
		err = os.WriteFile(path, text, 0o644)
	} else {
		err = errors.Join(os.WriteFile(path+".new", text, 0o644), os.Rename(path+".new", path))
	}
	if err != nil {
		return err
	}
	return eventually(time.Minute, func() error {
		for _, other := range o.daemons {
			if got, err := os.ReadFile(filepath.Join(other.dir, name)); err != nil || !bytes.Equal(got, text) {
				return fmt.Errorf("save %d, of %s on %s, has not reached %s: it has %.12q, %v", n, name, d.name, other.name, got, err)
			}
		}
		return nil
	})
}

// A lockKind is a way in which programs keep each other from the counter in a directory.
type lockKind struct {
	name  string
	raise func(dir, user string) error
}

var lockKinds = []lockKind{
	{"flock", raiseUnderFlock}, {"fcntl", raiseUnderFcntl}, {"mkdir", raiseUnderMkdir}, {"dotlock", raiseUnderDotlock},
}

// count has all machines raise all counters at once.
func (o office) count() {
	var counters errgroup.Group
	for _, k := range lockKinds {
		counters.Go(func() error {
			begun := time.Now()
			err := o.onEach(func(_ int, d *daemon) error {
				out, err := asProgram("raise-counter", k.name, d.mount(), d.name, strconv.Itoa(o.raises)).CombinedOutput()
				if err != nil {
					return fmt.Errorf("on %s: %w: %s", d.name, err, out)
				}
				return nil
			})
			o.t.Logf("%d raises under %s: %v", len(o.daemons)*o.raises, k.name, time.Since(begun).Round(time.Millisecond))
			if err != nil {
				o.t.Errorf("raise the counter under %s: %v", k.name, err)
			}
			return nil
		})
	}
	_ = counters.Wait()
	o.settled()
	for _, k := range lockKinds {
		for _, d := range o.daemons {
			got, err := readCounter(filepath.Join(d.mount(), k.name, "counter"))
			if want := len(o.daemons) * o.raises; got != want || err != nil {
				safety.Errorf(o.t, "the counter under %s, on %s: got %d, %v; want %d", k.name, d.name, got, err, want)
			}
		}
	}
}

func init() { programs["raise-counter"] = func() { exitWith(raiseCounter(os.Args[1:])) } }

// raiseCounter is a program. Its arguments are a kind of lock, a mount, the user's name, and how often to raise.
func raiseCounter(args []string) error {
	k := lockKinds[slices.IndexFunc(lockKinds, func(k lockKind) bool { return k.name == args[0] })]
	times, err := strconv.Atoi(args[3])
	for ; times > 0 && err == nil; times-- {
		err = k.raise(filepath.Join(args[1], k.name), args[2])
	}
	return err
}

// counterAt returns the content of a counter. All of it changes with the number.
func counterAt(n int) []byte {
	return append(fmt.Appendf(nil, "%9d\n", n), incompressible(uint64(n), counterSize-10)...)
}

// parseCounter returns the number of a counter, if its content is whole.
func parseCounter(content []byte) (n int, err error) {
	if _, err := fmt.Fscan(bytes.NewReader(content), &n); err != nil || !bytes.Equal(content, counterAt(n)) {
		return n, fmt.Errorf("nobody wrote these %d bytes, which begin with %.10q", len(content), content)
	}
	return n, nil
}

func readCounter(path string) (int, error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return 0, err
	}
	return parseCounter(content)
}

// rewriteCounter raises the counter in a directory. The caller holds a lock.
func rewriteCounter(dir string) error {
	n, err := readCounter(dir + "/counter")
	if err != nil {
		return err
	}
	return os.WriteFile(dir+"/counter", counterAt(n+1), 0o644)
}

// raiseUnderFlock locks a file of its own, as flock(1) does.
func raiseUnderFlock(dir, _ string) error {
	f, err := os.OpenFile(dir+"/lock", os.O_RDONLY|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := lockOpen(f, false, true); err != nil {
		return fmt.Errorf("flock %s: %w", f.Name(), err)
	}
	return rewriteCounter(dir)
}

// raiseUnderFcntl locks the counter itself, as a database does.
func raiseUnderFcntl(dir, _ string) error {
	f, err := os.OpenFile(dir+"/counter", os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := lockOpen(f, true, true); err != nil {
		return fmt.Errorf("fcntl %s: %w", f.Name(), err)
	}
	content, err := io.ReadAll(f)
	if err != nil {
		return err
	}
	n, err := parseCounter(content)
	if err == nil {
		_, err = f.WriteAt(counterAt(n+1), 0)
	}
	return err
}

func raiseUnderMkdir(dir, _ string) error {
	if err := whileItExists(func() error { return os.Mkdir(dir+"/lock", 0o755) }); err != nil {
		return err
	}
	return errors.Join(rewriteCounter(dir), os.Remove(dir+"/lock"))
}

// raiseUnderDotlock links a file of its own to the lock's name, as mail programs do.
func raiseUnderDotlock(dir, user string) error {
	own := dir + "/.lk-" + user
	if err := os.WriteFile(own, []byte(user), 0o644); err != nil {
		return err
	}
	if err := whileItExists(func() error { return os.Link(own, dir+"/counter.lock") }); err != nil {
		return err
	}
	return errors.Join(os.Remove(own), rewriteCounter(dir), os.Remove(dir+"/counter.lock"))
}

// whileItExists repeats an attempt to create a name until it has another result than EEXIST, or for ten minutes.
func whileItExists(create func() error) error {
	for end := time.Now().Add(10 * time.Minute); ; pause(50*time.Millisecond + rand.N(100*time.Millisecond)) {
		if err := create(); !errors.Is(err, fs.ErrExist) || time.Now().After(end) {
			return err
		}
	}
}
