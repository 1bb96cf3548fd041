package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"resonate/internal/control"
	"resonate/internal/test/level"
	"resonate/internal/test/safety"
)

var mountFull = flag.Bool("mount-full", false, "the tests of the mount make thousands of changes, not hundreds")

// mountTimes returns how often a test of the mount does something: with -short, as a rule, or with -mount-full.
func mountTimes(short, usual, full int) int {
	switch {
	case *mountFull:
		return full
	case testing.Short():
		return short
	}
	return usual
}

// mounted starts daemons that know each other, each with a mount beside its folder. It returns once all are in sync.
func mounted(t *testing.T, names ...string) *cluster { return mountedWith(t, nil, names...) }

func mountedWith(t *testing.T, args []string, names ...string) *cluster {
	if !level.CanMount() {
		level.Unable(t, "needs /dev/fuse, and root or fusermount3")
	}
	c := newCluster(t)
	for _, name := range names {
		d := c.add(name, c.daemons...)
		d.args = append([]string{"-mount", "auto"}, args...)
		d.startMounted()
	}
	c.until(2*time.Minute, func() error { return grantsLocks(t.Context(), c.daemons, true) }) // until then each may have locks of its own
	c.mustAgree()
	return c
}

// expectIncidents allows the mounts to log errors and time-outs with one of some texts. Any other fails the test.
func (c *cluster) expectIncidents(texts ...string) { c.incidents = append(c.incidents, texts...) }

func (d *daemon) mount() string { return d.dir + "-resonate" }

// startMounted starts a daemon, and waits for its mount. Its cleanup ensures that nothing hangs on a dead mount.
func (d *daemon) startMounted() {
	d.c.t.Helper()
	if d.port == 0 || d.sharesMounts {
		d.c.t.Cleanup(func() {
			d.kill()
			if unix.Unmount(d.mount(), unix.MNT_DETACH) == unix.EPERM {
				_ = exec.Command("fusermount3", "-uzq", d.mount()).Run() // it may be unmounted already
			}
		})
	}
	d.start(envLocks + "=" + clusterLocks)
	d.c.until(time.Minute, func() error {
		_, err := os.Stat(filepath.Join(d.mount(), ".resonate", "marker"))
		return err
	})
	d.c.t.Cleanup(cutOffLate(d.c.t, d.mount()))
}

// cutOffLate has all requests to a mount fail shortly before the tests are ended for taking too long: else who waits
// for a mount that hangs would be left behind, and nothing could end it.
func cutOffLate(t testing.TB, dir string) (stop func()) {
	limited, ok := t.(interface{ Deadline() (time.Time, bool) })
	if !ok {
		return func() {}
	}
	var st unix.Stat_t
	deadline, ok := limited.Deadline()
	if err := unix.Stat(dir, &st); err != nil || !ok {
		return func() {}
	}
	timer := time.AfterFunc(time.Until(deadline)-30*time.Second, func() {
		t.Errorf("%s hangs: its connection is cut off", dir)
		_ = os.WriteFile(fmt.Sprintf("/sys/fs/fuse/connections/%d/abort", unix.Minor(st.Dev)), []byte("1"), 0)
	})
	return func() { timer.Stop() }
}

// views are the folders and the mounts of all daemons.
func (c *cluster) views() (out []string) {
	for _, d := range c.daemons {
		out = append(out, d.dir, d.mount())
	}
	return out
}

// mustLookAlike fails the test unless all folders and mounts are equal.
func (c *cluster) mustLookAlike(dirs ...string) {
	c.t.Helper()
	c.mustAgree()
	_, differences, err := compareFolders(context.Background(), append(dirs, c.views()...))
	if err != nil {
		c.t.Fatal(err)
	}
	if len(differences) > 0 {
		safety.Fatalf(c.t, "views differ:\n%s", strings.Join(differences[:min(len(differences), 20)], "\n"))
	}
}

// TestMountEqualities copies a real tree into a mount, and changes it through all folders and mounts at random.
func TestMountEqualities(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	c := mounted(t, "a", "b")
	root, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		t.Fatal(err)
	}
	tree := filepath.Join(strings.TrimSpace(string(root)), "src", "encoding")
	a := c.daemons[0]
	if out, err := exec.Command("cp", "-a", tree+"/.", a.mount()).CombinedOutput(); err != nil {
		t.Fatalf("cp: %v %s", err, out)
	}
	c.mustLookAlike(tree)
	if out, err := exec.Command("chmod", "-R", "u+w", a.mount()).CombinedOutput(); err != nil { // Go may be installed read-only
		t.Fatalf("chmod: %v %s", err, out)
	}
	c.mustLookAlike()

	random := rand.New(rand.NewPCG(7, 7))
	views, changes := c.views(), mountTimes(50, 120, 2000)
	for i := range changes {
		view := views[random.IntN(len(views))]
		if err := changeAtRandom(random, view, i); err != nil {
			t.Fatalf("change %d in %s: %v", i, filepath.Base(view), err)
		}
		if i%20 == 0 { // else a view may still have what another is about to replace
			c.mustLookAlike()
		} else {
			c.settled()
		}
	}
	c.mustLookAlike()
	for _, d := range c.daemons {
		if found, _ := filepath.Glob(filepath.Join(d.dir, "*conflict*")); len(found) > 0 {
			t.Errorf("nobody has changed anything at the same time, but there are %q", found)
		}
	}
}

// changeAtRandom does one thing with a few names that are there or not.
func changeAtRandom(random *rand.Rand, dir string, number int) error {
	name := func() string { return filepath.Join(dir, fmt.Sprintf("n%d", random.IntN(12))) }
	path := name()
	err := func() error {
		switch random.IntN(8) {
		case 0, 1:
			return os.WriteFile(path, fmt.Appendf(nil, "content %d", number), 0o644)
		case 2:
			f, err := os.OpenFile(path, os.O_APPEND|os.O_WRONLY, 0)
			if err != nil {
				return err
			}
			_, err = fmt.Fprintf(f, "more %d", number)
			return errors.Join(err, f.Close())
		case 3:
			return os.Rename(path, name())
		case 4:
			return os.Remove(path)
		case 5:
			return os.Mkdir(path, 0o755)
		case 6:
			return os.Symlink(fmt.Sprint("to ", number), path)
		}
		return os.Chmod(path, fs.FileMode(0o600+random.IntN(64)))
	}()
	for _, fine := range []error{fs.ErrNotExist, fs.ErrExist, unix.ENOTEMPTY, unix.EISDIR, unix.ENOTDIR} {
		if errors.Is(err, fine) {
			return nil
		}
	}
	return err
}

// TestMountCounter has programs on two machines raise one counter under flock, and another under fcntl.
func TestMountCounter(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	c := mounted(t, "a", "b")
	times := mountTimes(50, 300, 1000)
	for name, lock := range map[string]func(fd int, on bool) error{
		"flock": func(fd int, on bool) error {
			if on {
				return unix.Flock(fd, unix.LOCK_EX)
			}
			return unix.Flock(fd, unix.LOCK_UN)
		},
		"fcntl": func(fd int, on bool) error {
			l := unix.Flock_t{Type: unix.F_UNLCK}
			if on {
				l.Type = unix.F_WRLCK
			}
			return unix.FcntlFlock(uintptr(fd), unix.F_SETLKW, &l)
		},
	} {
		if err := os.WriteFile(filepath.Join(c.daemons[0].mount(), name), []byte("0"), 0o644); err != nil {
			t.Fatal(err)
		}
		c.mustAgree()
		var users errgroup.Group
		for _, d := range c.daemons {
			users.Go(func() error { return raise(filepath.Join(d.mount(), name), times, lock) })
		}
		if err := users.Wait(); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		c.mustLookAlike()
		if got, _ := os.ReadFile(filepath.Join(c.daemons[0].dir, name)); string(got) != strconv.Itoa(2*times) {
			safety.Errorf(t, "%s: the counter is at %s, want %d", name, got, 2*times)
		}
	}
}

// raise adds one to the number in a file, again and again, each time under its lock.
func raise(path string, times int, lock func(fd int, on bool) error) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	for range times {
		if err := lock(int(f.Fd()), true); err != nil {
			return fmt.Errorf("lock: %w", err)
		}
		text := make([]byte, 20)
		n, err := f.ReadAt(text, 0)
		value, bad := strconv.Atoi(string(text[:n]))
		if bad != nil {
			return errors.Join(err, bad)
		}
		if _, err := f.WriteAt([]byte(strconv.Itoa(value+1)), 0); err != nil {
			return err
		}
		if err := lock(int(f.Fd()), false); err != nil {
			return fmt.Errorf("unlock: %w", err)
		}
	}
	return nil
}

// TestMountHasOneCreator has programs on three machines race to make the same files. Nobody goes on without locks,
// however busy the machine is.
func TestMountHasOneCreator(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	c := mountedWith(t, []string{"-partition", "readonly"}, "a", "b", "c")
	names := mountTimes(100, 100, 1000)
	made := make([]atomic.Int32, names)
	var users errgroup.Group
	for _, d := range c.daemons {
		users.Go(func() error {
			for i := 0; i < names; i++ {
				f, err := os.OpenFile(filepath.Join(d.mount(), fmt.Sprint("n", i)), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o644)
				switch {
				case err == nil:
					made[i].Add(1)
					f.Close()
				case errors.Is(err, unix.EBUSY), errors.Is(err, unix.EROFS): // on a busy machine
					i--
				case !errors.Is(err, fs.ErrExist):
					return err
				}
			}
			return nil
		})
	}
	if err := users.Wait(); err != nil {
		t.Fatal(err)
	}
	for i := range made {
		if n := made[i].Load(); n != 1 {
			safety.Errorf(t, "n%d was made %d times, want once", i, n)
		}
	}
	c.mustLookAlike()
}

// TestMountOfAKilledDaemon kills a daemon during writes to its mount. The next start restores the mount, with the
// written data.
func TestMountOfAKilledDaemon(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	c := mounted(t, "a", "b")
	a := c.daemons[0]
	synced := 0
	for ; synced < 20; synced++ {
		f, err := os.Create(filepath.Join(a.mount(), fmt.Sprint("f", synced)))
		if err != nil {
			t.Fatal(err)
		}
		_, err = f.WriteString("kept")
		if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
			t.Fatal(err)
		}
	}
	busy, err := os.Open(filepath.Join(a.mount(), "f0"))
	if err != nil {
		t.Fatal(err)
	}
	defer busy.Close()
	a.kill()
	a.startMounted()
	c.mustLookAlike()
	for i := range synced {
		if got, err := os.ReadFile(filepath.Join(c.daemons[1].mount(), fmt.Sprint("f", i))); string(got) != "kept" {
			safety.Errorf(t, "f%d: got %q, %v", i, got, err)
		}
	}
}

// TestMountKeepsOtherWritersOut has another machine hold a file: who writes waits for as long as is said, and gets
// EBUSY.
func TestMountKeepsOtherWritersOut(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	c := mounted(t, "a", "b")
	c.expectIncidents("EBUSY")
	a, b := c.daemons[0], c.daemons[1]
	if err := os.WriteFile(filepath.Join(a.mount(), "f"), []byte("old"), 0o644); err != nil {
		t.Fatal(err)
	}
	c.mustAgree()
	mine, err := os.OpenFile(filepath.Join(a.mount(), "f"), os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer mine.Close()
	if err := unix.Flock(int(mine.Fd()), unix.LOCK_EX); err != nil {
		t.Fatal(err)
	}
	locks, err := a.client.Locks(t.Context(), control.Resource{Path: "f"})
	if who := fmt.Sprintf("(%d)", os.Getpid()); err != nil || !slices.ContainsFunc(locks, func(l control.Lock) bool { return strings.HasSuffix(l.Owner, who) }) {
		t.Errorf("the locks of f are %+v, %v, want one of a program %s", locks, err, who)
	}
	if err := os.Remove(filepath.Join(b.mount(), "f")); !errors.Is(err, unix.EBUSY) {
		t.Errorf("remove what another machine has locked: got %v, want %v", err, unix.EBUSY)
	}
	written := make(chan error, 1)
	go func() { written <- os.WriteFile(filepath.Join(b.mount(), "f"), []byte("theirs"), 0) }()
	if _, err := mine.WriteAt([]byte("mine"), 0); err != nil {
		t.Error(err)
	}
	if err := unix.Flock(int(mine.Fd()), unix.LOCK_UN); err != nil {
		t.Fatal(err)
	}
	if err := <-written; err != nil {
		t.Errorf("write once it is free: %v", err)
	}
	c.mustLookAlike()
	if got, _ := os.ReadFile(filepath.Join(a.dir, "f")); string(got) != "theirs" {
		safety.Errorf(t, "got %q, want what was written last", got)
	}
}

// TestMountWithoutMajority isolates one of three machines. With -partition readonly its mount is read-only. Otherwise
// everything works except locks.
func TestMountWithoutMajority(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	for _, row := range []struct {
		partition string
		write     error
	}{{"readonly", unix.EROFS}, {"writable", nil}} {
		t.Run(row.partition, func(t *testing.T) {
			t.Parallel()
			c := mountedWith(t, []string{"-partition", row.partition}, "a", "b", "c")
			c.expectIncidents("no majority", "EBUSY")
			file := filepath.Join(c.daemons[2].mount(), "f")
			if err := os.WriteFile(file, []byte("before"), 0o644); err != nil {
				t.Fatal(err)
			}
			c.until(time.Minute, func() error { // else the one that is left may be all who vote
				s, err := c.daemons[2].status()
				if err == nil && len(s.Peers) < 2 {
					err = errors.New("not connected")
				}
				return err
			})
			c.mustAgree()
			c.daemons[0].kill()
			c.daemons[1].kill()
			c.until(time.Minute, func() error {
				if err := os.WriteFile(file, []byte("alone"), 0o644); !errors.Is(err, row.write) {
					return fmt.Errorf("write: got %v, want %v", err, row.write)
				}
				return nil
			})
			f, err := os.Open(file)
			if err != nil {
				t.Fatal(err)
			}
			defer f.Close()
			c.until(time.Minute, func() error { // what it held it may hold for as long as its session lasts
				err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
				if !errors.Is(err, unix.ENOLCK) {
					return errors.Join(fmt.Errorf("flock: got %v, want %v", err, unix.ENOLCK), unix.Flock(int(f.Fd()), unix.LOCK_UN))
				}
				return nil
			})
		})
	}
}
