package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"resonate/internal/control"
	"resonate/internal/test/level"
	"resonate/internal/test/safety"
	"resonate/locking"
)

// awaitProgram waits until d lists a lock on a path that a program holds on another machine, and returns it.
func (d *daemon) awaitProgram(path, mode string) (lock control.Lock) {
	d.c.t.Helper()
	d.c.until(time.Minute, func() error {
		list, err := d.client.Locks(d.c.t.Context(), control.Resource{Path: path})
		i := slices.IndexFunc(list, func(l control.Lock) bool { return l.Program != "" && !l.Mine && l.Mode == mode && l.State == "held" })
		if i < 0 {
			return errors.Join(fmt.Errorf("the locks of %s are %+v, want a program's, %s", path, list, mode), err)
		}
		lock = list[i]
		return nil
	})
	return lock
}

// TestMountLockCoversOneFile keeps one document locked, and another file in use, while a peer saves many others.
func TestMountLockCoversOneFile(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	c, a, b := mountedPair(t)
	c.expectIncidents("EBUSY")
	editor := a.shell(t)
	editor.must("", "echo text > document; exec 7<document; flock 7; while :; do echo line; sleep 0.01; done >log 7<&- &\nwriter=$!")
	lock := b.awaitProgram("document", "exclusive")
	if lock.User == "" || !strings.HasPrefix(lock.Program, "bash (") || lock.Host == "" || lock.Delegated {
		t.Errorf("got %+v, want the machine, the user and bash", lock)
	}
	b.mustPrint("", fmt.Sprintf("for n in $(seq %d); do echo text > letter$n; done", 3*locking.MaxExcept))
	editor.must("", "kill $writer; wait $writer 2>/dev/null; mv document renamed")
	b.awaitProgram("renamed", "exclusive")
	c.mustAgree()
	if out, err := b.command("why", "-dir", b.dir, "renamed").CombinedOutput(); !strings.Contains(string(out), lock.Owner) {
		t.Errorf("why: got %s, %v; want it to name %s", out, err, lock.Owner)
	}
	if err := os.Remove(filepath.Join(b.mount(), "renamed")); !errors.Is(err, unix.EBUSY) {
		t.Errorf("remove: got %v, want %v", err, unix.EBUSY)
	}
	b.logs("cannot change", lock.Owner)
	editor.must("", "echo saved > renamed; exec 7<&-")
	b.mustPrint("saved", "flock renamed cat renamed")
}

// TestMountLockAgainstThePlainFolder edits two locked files in a peer's plain folder. The holder saves one of them.
func TestMountLockAgainstThePlainFolder(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	c, a, b := mountedPair(t)
	a.mustPrint("", "echo old > saved; echo old > viewed")
	c.mustAgree()
	editor := a.shell(t)
	editor.must("", "exec 7<saved 8<viewed; flock 7; flock 8")
	for _, name := range []string{"saved", "viewed"} {
		b.awaitProgram(name, "exclusive")
	}
	for _, name := range []string{"saved", "viewed", "free"} {
		b.write(name, "other\n")
	}
	a.holds("free", "other\n")
	if p := b.problem("saved"); !strings.Contains(p.Cause, "bash (") {
		t.Errorf("the problem is %+v, want it to name the program", p)
	}
	editor.must("", "echo holder > saved; exec 7<&- 8<&-")
	a.holds("viewed", "other\n")
	c.mustAgree()
	a.mustPrint("holder\nother\nother", "cat saved saved.conflict* viewed*")
}

// TestMountLocksDelayNoOtherEdit edits many files in a plain folder at once, most of which a peer is using.
func TestMountLocksDelayNoOtherEdit(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	_, a, b := mountedPair(t)
	const files = 20 // of each kind: more than the requests that a node has under way
	editor := a.shell(t)
	editor.must("", fmt.Sprintf(`for n in $(seq %d); do exec {fd}>locked$n; flock $fd; exec {fd}>log$n; logs+=($fd); done`, files))
	editor.must("", "while :; do for fd in ${logs[@]}; do echo line >&$fd; done; sleep 0.01; done &\nwriter=$!")
	defer editor.must("", "kill $writer")
	b.awaitProgram(fmt.Sprint("locked", files), "exclusive")
	for n := range files {
		b.write(fmt.Sprint("locked", n+1), "other")
		b.write(fmt.Sprint("log", n+1), "other")
	}
	for n := range 3 {
		b.write(fmt.Sprint("more", n), "free")
		a.holds(fmt.Sprint("more", n), "free")
	}
}

// TestMountSharesLocks has two machines read under shared locks, and then want to write.
func TestMountSharesLocks(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	c := mounted(t, "a", "b", "c")
	a, b, third := c.daemons[0], c.daemons[1], c.daemons[2]
	a.mustPrint("", "echo old > f")
	c.mustAgree()
	third.mustPrint("", "flock f sh -c 'echo new > f'")
	first, second := a.shell(t), b.shell(t)
	first.must("new", "exec 7<f; flock -s 7; cat f")
	second.must("new", "exec 7<f; flock -s -w 30 7 && cat f")
	third.mustPrint("busy\nnew", "flock -n f true || echo busy; flock -s -w 30 f cat f")
	first.must("", "(flock 7; echo first >> f; flock -u 7) &\ntrue")
	second.must("", "flock 7; echo second >> f; flock -u 7")
	first.must("", "wait")
	third.mustPrint("first\nnew\nsecond", "flock -s f sort f")

	first.must("", "flock -s 7")
	b.awaitProgram("f", "shared")
	first.must("", "echo alone > f")
	b.awaitProgram("f", "exclusive")
	first.must("", "flock -u 7")
	b.mustPrint("alone", "flock -s f cat f")

	upgrades := make(chan error, 2)
	files := []*os.File{a.lockToRead("f"), b.lockToRead("f")}
	for _, f := range files {
		go func() { upgrades <- errors.Join(lockRange(f, unix.F_WRLCK), lockRange(f, unix.F_UNLCK)) }()
	}
	if err := errors.Join(<-upgrades, <-upgrades); !errors.Is(err, unix.EDEADLK) || strings.Contains(err.Error(), "\n") {
		t.Errorf("two upgrades by fcntl: got %v, want one %v", err, unix.EDEADLK)
	}
}

// Two programs take two locks in opposite order. One is refused, and then the other goes on.
func TestDeadlockInTheMount(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	c := mounted(t, "a", "b")
	a, b := c.daemons[0], c.daemons[1]
	a.mustPrint("", "echo 1 > x; echo 2 > y")
	c.mustAgree()
	setLock := func(f *os.File) (err error) {
		for err = unix.EINTR; err == unix.EINTR; {
			err = unix.FcntlFlock(f.Fd(), unix.F_SETLKW, &unix.Flock_t{Type: unix.F_WRLCK})
		}
		return err
	}
	var programs [][2]*os.File // this process is another owner in each mount
	for d, names := range map[*daemon][2]string{a: {"x", "y"}, b: {"y", "x"}} {
		var files [2]*os.File
		for i, name := range names {
			f, err := os.OpenFile(filepath.Join(d.mount(), name), os.O_RDWR, 0)
			if err != nil {
				t.Fatal(err)
			}
			defer f.Close()
			files[i] = f
		}
		programs = append(programs, files)
	}
	for _, files := range programs {
		if err := setLock(files[0]); err != nil {
			t.Fatal(err)
		}
	}
	results := make(chan error, 2)
	for _, files := range programs {
		go func() { results <- errors.Join(setLock(files[1]), files[0].Close()) }()
	}
	if err := errors.Join(<-results, <-results); !errors.Is(err, unix.EDEADLK) || strings.Contains(err.Error(), "\n") {
		t.Errorf("got %v, want one %v", err, unix.EDEADLK)
	}
}

// lockToRead opens a file in the mount for writing, and takes a shared lock on it.
func (d *daemon) lockToRead(name string) *os.File {
	f, err := os.OpenFile(filepath.Join(d.mount(), name), os.O_RDWR, 0)
	if err == nil {
		d.c.t.Cleanup(func() { f.Close() })
		err = lockRange(f, unix.F_RDLCK)
	}
	if err != nil {
		d.c.t.Fatal(err)
	}
	return f
}

func lockRange(f *os.File, kind int16) (err error) {
	for err = unix.EINTR; err == unix.EINTR; {
		err = unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLKW, &unix.Flock_t{Type: kind})
	}
	return err
}

// TestMountKeepsAWALDatabase has a connection that only reads. Its shared lock must not be shared with other machines.
func TestMountKeepsAWALDatabase(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	needsPrograms(t, "sqlite3")
	c, a, b := mountedPair(t)
	a.mustPrint("wal", "sqlite3 db 'pragma journal_mode=wal; create table t (n)'")
	c.mustAgree()
	program := a.shell(t)
	program.must("0", "coproc sqlite3 db; echo 'select count(*) from t;' >&${COPROC[1]}; read -r n <&${COPROC[0]}; echo $n")
	b.awaitProgram("db", "exclusive")
	if out, err := b.inMount("sqlite3 db 'select count(*) from t'"); err == nil || !strings.Contains(out, "locked") {
		safety.Errorf(t, "a second machine: got %q, %v; want the database to be locked", out, err)
	}
	program.must("", "echo 'insert into t values (1);\n.quit' >&${COPROC[1]}; wait")
	b.mustPrint("1", "sqlite3 -cmd '.timeout 60000' db 'select count(*) from t'")
}

// TestMountLocksNoIgnoredFile has two machines build at once, and one of them go on without a majority.
func TestMountLocksNoIgnoredFile(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	c, voter, other := mountedPair(t, "-partition", "readonly")
	c.expectIncidents("EBUSY")
	voter.mustPrint("", "echo target/ > .resonateignore; touch source")
	c.mustAgree()
	voter.shell(t).must("", "mkdir target; exec 7>target/lock 8<source; flock 7; flock 8")
	other.mustPrint("", "mkdir target; flock -n target/lock touch target/new")
	if err := os.Rename(filepath.Join(other.mount(), "target/new"), filepath.Join(other.mount(), "source")); !errors.Is(err, unix.EBUSY) {
		t.Errorf("rename over a locked file: got %v, want %v", err, unix.EBUSY)
	}
	voter.freeze()
	t.Cleanup(voter.kill)
	other.mustPrint("built", "rm -r target; mkdir target; flock -n target/lock sh -c 'echo built > target/a; mv target/a target/b; cat target/b'")
}

// TestMountHolderRenamesWhileAnotherWaits has a program rename the directory of its locked file, for which a program on
// another machine is queued.
func TestMountHolderRenamesWhileAnotherWaits(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	c, a, b := mountedPair(t)
	a.mustPrint("", "mkdir d; echo old >d/f")
	c.mustAgree()
	holder, waiter, seen := a.shell(t), b.shell(t), filepath.Join(t.TempDir(), "seen")
	holder.must("", "exec 7<d/f; flock 7")
	b.awaitProgram("d/f", "exclusive")
	waiter.must("", "exec 7<d/f; (flock 7; cat <&7 >"+seen+") &\ntrue")
	c.until(time.Minute, func() error {
		list, err := a.client.Locks(t.Context(), control.Resource{Path: "d/f"})
		if !slices.ContainsFunc(list, func(l control.Lock) bool { return l.State != "held" }) {
			return errors.Join(fmt.Errorf("the locks are %+v, want one that waits", list), err)
		}
		return nil
	})
	holder.must("", "mv d e; echo new >>e/f; exec 7<&-")
	waiter.must("old new", "wait; echo $(cat "+seen+")")
}

// TestMountLockFileThatIsRemoved has programs on two machines take turns by a lock file that each removes at its end.
func TestMountLockFileThatIsRemoved(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	c, _, _ := mountedPair(t)
	var programs errgroup.Group
	for _, d := range c.daemons {
		name := filepath.Join(d.mount(), "job.lock")
		programs.Go(func() (err error) {
			for i := 0; i < 100 && err == nil; i++ {
				err = lockAndRemove(name)
			}
			return err
		})
	}
	if err := programs.Wait(); err != nil {
		t.Error(err)
	}
}

// lockAndRemove locks a file, and removes it unless its last holder has.
func lockAndRemove(name string) error {
	f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	defer f.Close()
	err = flock(f)
	open, errOpen := f.Stat()
	if named, gone := os.Stat(name); err != nil || errOpen != nil || gone != nil || !os.SameFile(open, named) {
		return errors.Join(err, errOpen)
	}
	return os.Remove(name)
}
