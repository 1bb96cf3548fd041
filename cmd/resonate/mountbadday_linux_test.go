package main

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"resonate/internal/control"
	"resonate/internal/test/level"
	"resonate/internal/test/safety"
)

// mountedPair returns two mounted nodes. The first one is the voter.
func mountedPair(t *testing.T, args ...string) (c *cluster, voter, other *daemon) {
	c = mountedWith(t, args, "a", "b")
	q, err := c.daemons[0].client.Quorum(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if self := func(v control.Voter) bool { return v.Self }; len(q.Voters) == 1 && self(q.Voters[0]) {
		return c, c.daemons[0], c.daemons[1]
	}
	return c, c.daemons[1], c.daemons[0]
}

// A shell runs commands in a mount, one after the other, and keeps its descriptors.
type shell struct {
	t   *testing.T
	in  *os.File
	out *bufio.Scanner
}

func (d *daemon) shell(t *testing.T) *shell {
	near, in, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer near.Close()
	cmd := exec.Command("bash", "-c", `cd "$0" && exec bash`, d.mount())
	out, err := cmd.StdoutPipe()
	if cmd.Stdin = near; err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		in.Close()
		d.kill() // it may be frozen
		_ = cmd.Wait()
	})
	return &shell{t, in, bufio.NewScanner(out)}
}

// must runs a command, and wants its output and errors to contain a text; for "" it wants none.
func (s *shell) must(want, command string) {
	s.t.Helper()
	fmt.Fprintf(s.in, "{ %s; } 2>&1; echo; echo END\n", command)
	var lines []string
	for s.out.Scan() && s.out.Text() != "END" {
		lines = append(lines, s.out.Text())
	}
	if got := strings.TrimSpace(strings.Join(lines, "\n")); !strings.Contains(got, want) || want == "" && got != "" {
		s.t.Fatalf("%s: got %q, want %q", command, got, want)
	}
}

// TestMountFencesALostLock has a node freeze or die while a program has locked one file, and has written others. The
// other node takes the lock, and goes on.
func TestMountFencesALostLock(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	for _, fault := range []string{"freeze", "kill"} {
		t.Run(fault, func(t *testing.T) {
			t.Parallel()
			c, voter, other := mountedPair(t, "-session", "5s")
			c.expectIncidents("lost its lock")
			voter.mustPrint("", "touch lock; echo first > data")
			c.mustAgree()
			program := other.shell(t)
			program.must("", "exec 7<lock; flock 7; exec 8>>data; touch data undo; rm undo")
			c.mustAgree()
			voter.freeze() // it misses the following changes
			program.must("", "echo stale >&8; echo stale > undo")
			if fault == "kill" {
				other.kill()
			} else {
				other.freeze()
			}
			voter.kill()
			voter.startMounted()
			c.until(time.Minute, func() error {
				_, err := voter.inMount("flock -w 20 lock sh -c 'echo second >> data'")
				return err
			})
			if fault == "kill" {
				voter.freeze() // until another program has opened the stale file
				other.startMounted()
				program = other.shell(t)
				program.must("", "exec 8>>data")
				voter.signal(syscall.SIGCONT)
			} else {
				other.signal(syscall.SIGCONT)
				program.must("Input/output error", "echo late >&8")
				program.must("Input/output error", "touch another")
			}
			c.mustAgree()
			program.must("Input/output error", "echo late >&8")
			for _, d := range []*daemon{other, voter} { // the program still has its lost lock, and that keeps nobody waiting
				d.mustPrint("first second - first stale - stale - 4",
					"echo $(flock -w 20 lock cat data) - $(cat data.conflict*) - $(cat undo.conflict*) - $(ls | wc -l)")
			}
		})
	}
}

// TestMountFencesALockThroughARestart has a program go on by path after its daemon has restarted, while it still counts
// on its lock. In between, nothing can be written to the bare mount point.
func TestMountFencesALockThroughARestart(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	for name, end := range map[string]func(*daemon){"stop": (*daemon).stop, "kill": (*daemon).kill} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, voter, d := mountedPair(t)
			c.expectIncidents("lost its lock")
			d.mustPrint("", "touch lock; echo first >data")
			program, data := d.shell(t), d.mount()+"/data"
			program.must("", "exec 7<lock; flock 7")
			voter.awaitProgram("lock", "exclusive")
			end(d)
			program.must(data+": ", "echo stale >"+data)
			d.startMounted()
			program.must("Input/output error", "echo stale >"+data)
			d.mustPrint("first", "cat data")
			program.must("", "exec 7<&-; echo second >"+data)
		})
	}
}

// TestMountFencesAWriteThatWasNotSeen freezes a node before its watcher reports a write to a file that the peer has.
// The peer deletes the file under the lock, and it stays deleted.
func TestMountFencesAWriteThatWasNotSeen(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	c, voter, other := mountedPair(t, "-session", "5s")
	c.expectIncidents("lost its lock")
	voter.mustPrint("", "touch lock; echo first > journal")
	c.mustAgree()
	t.Cleanup(other.kill)
	program := voter.shell(t) // a later child of this process would wait for the frozen node, to close the two files
	program.must("", "true")
	lock, errLock := os.Open(filepath.Join(other.mount(), "lock"))
	journal, errJournal := os.OpenFile(filepath.Join(other.mount(), "journal"), os.O_WRONLY|os.O_APPEND, 0)
	defer lock.Close()
	defer journal.Close()
	err := errors.Join(errLock, errJournal, flock(lock))
	_, errWrite := journal.WriteString("stale\n")
	if err := errors.Join(err, errWrite); err != nil {
		t.Fatal(err)
	}
	if err := journal.Sync(); err != nil {
		t.Fatal(err)
	}
	other.freeze()
	program.must("", "flock -w 60 lock rm journal || echo not locked")
	// A map raises no event until it is closed.
	stored, err := os.OpenFile(filepath.Join(other.dir, "journal"), os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer stored.Close()
	unseen, err := unix.Mmap(int(stored.Fd()), 0, 1, unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		t.Fatal(err)
	}
	unseen[0] = 'F'
	other.signal(syscall.SIGCONT)
	c.until(time.Minute, func() error {
		if other.logged("kept as a conflict copy") == 0 {
			return errors.New("the journal is not fenced")
		}
		return nil
	})
	if err := errors.Join(unix.Munmap(unseen), stored.Close()); err != nil {
		t.Fatal(err)
	}
	c.mustAgree()
	program.must("none", "ls journal 2>/dev/null || echo none")
}

// TestMountKeepsChangesThatNobodyOvertook restarts a daemon while a program holds a lock. No other node takes it
// meanwhile.
func TestMountKeepsChangesThatNobodyOvertook(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	c, voter, other := mountedPair(t)
	voter.mustPrint("", "touch lock; echo first > data")
	c.mustAgree()
	other.stop()
	voter.shell(t).must("", "exec 7<lock; flock 7; echo second >> data; echo new > log")
	voter.kill()
	voter.startMounted()
	other.startMounted()
	c.mustAgree()
	other.mustPrint("first second new 3", "echo $(flock lock cat data log) $(ls | wc -l)")
}

// TestMountLocksFollowTheFile tries a lock on the other node under each name that the file comes to have.
func TestMountLocksFollowTheFile(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	c, a, b := mountedPair(t)
	a.mustPrint("", "mkdir d; touch d/f; ln d/f link; touch g")
	c.mustAgree()
	refused := func(name string) {
		t.Helper()
		c.until(time.Minute, func() error { _, err := os.Stat(b.seen(name)); return err })
		if err := b.flocks(name); !errors.Is(err, unix.EAGAIN) {
			safety.Fatalf(t, "flock of %s on the other node: got %v, want %v", name, err, unix.EAGAIN)
		}
	}
	program := a.shell(t)
	program.must("", "exec 7<d/f 8<g; flock 7; flock 8")
	refused("link")
	program.must("", "mv d e")
	refused("e/f")
	program.must("", "mv "+a.dir+"/g "+a.dir+"/h")
	refused("h")
	if err := os.Rename(filepath.Join(b.dir, "h"), filepath.Join(b.dir, "i")); err != nil {
		t.Fatal(err)
	}
	refused("i")
	program.must("", "exec 7<&- 8<&-")
	c.mustAgree()
	b.mustPrint("", "flock i true; flock e/f true")
}

// TestMountCountsUnderALock has a program on each node add to a counter under flock, in the ways that programs do.
func TestMountCountsUnderALock(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	const rounds = 20
	c, a, b := mountedPair(t)
	for name, add := range map[string]func(*os.File) error{"map": addInAMap, "rename": addByRename} {
		a.mustPrint("", "printf '\\0' > "+name)
		c.mustAgree()
		var programs sync.WaitGroup
		for _, d := range c.daemons {
			programs.Go(func() {
				for range rounds {
					if err := underLock(filepath.Join(d.mount(), name), add); err != nil {
						safety.Errorf(t, "%s on %s: %v", name, d.name, err)
						return
					}
				}
			})
		}
		programs.Wait()
		b.mustPrint(fmt.Sprint(2*rounds), "echo $(flock "+name+" od -An -tu1 "+name+")")
	}
}

// TestMountSavesAtOnce has both nodes rename a new file over the same name. Both hold the lock briefly, so both
// succeed.
func TestMountSavesAtOnce(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	c, a, _ := mountedPair(t)
	for i := range 40 {
		name := fmt.Sprint("f", i)
		a.mustPrint("", "echo first > "+name)
		c.mustAgree()
		var programs sync.WaitGroup
		for _, d := range c.daemons {
			programs.Go(func() {
				if out, err := d.inMount("sed -i s/first/second/ " + name); err != nil {
					t.Errorf("%s: %v %s", d.name, err, out)
				}
			})
		}
		programs.Wait()
	}
}

// TestMountHandsALockToALazyNode has a -lazy node try a lock once, with a short wait.
func TestMountHandsALockToALazyNode(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	c := mountedWith(t, nil, "full")
	full := c.daemons[0]
	lazy := c.add("lazy", full)
	lazy.args = []string{"-mount", "auto", "-lazy"}
	lazy.startMounted()
	c.until(time.Minute, func() error { return grantsLocks(t.Context(), c.daemons, true) })
	full.mustPrint("", "touch lock")
	c.settled()
	full.mustPrint("", "flock lock sh -c 'echo first > data'")
	lazy.mustPrint("first", "flock -n lock cat data")
}

func flock(f *os.File) (err error) {
	for err = unix.EINTR; err == unix.EINTR; {
		err = unix.Flock(int(f.Fd()), unix.LOCK_EX)
	}
	return err
}

// underLock calls f while it has locked the file that has a name.
func underLock(name string, f func(*os.File) error) error {
	file, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer file.Close()
	err = flock(file)
	open, errOpen := file.Stat()
	named, errNamed := os.Stat(name)
	if err := errors.Join(err, errOpen, errNamed); err != nil {
		return err
	}
	if !os.SameFile(open, named) {
		file.Close()
		return underLock(name, f)
	}
	return f(file)
}

// addInAMap unlocks before it unmaps, and locks once more while the map is in use.
func addInAMap(f *os.File) error {
	counter, err := unix.Mmap(int(f.Fd()), 0, 1, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return err
	}
	counter[0]++
	err = unix.Flock(int(f.Fd()), unix.LOCK_UN)
	time.Sleep(5 * time.Millisecond) // the other node may have its turn
	return errors.Join(err, flock(f), unix.Munmap(counter))
}

func addByRename(f *os.File) error {
	var counter [1]byte
	_, err := f.Read(counter[:])
	return errors.Join(err, f.Chmod(0o644), os.WriteFile(f.Name()+".new", []byte{counter[0] + 1}, 0o644), os.Rename(f.Name()+".new", f.Name()))
}

// TestMountWithAnAbsentPeer freezes the voter. The other node still saves and reads, and has no exclusive lock.
func TestMountWithAnAbsentPeer(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	c, voter, other := mountedPair(t, "-lock-timeout", "1s", "-session", "10s")
	c.expectIncidents("no majority")
	voter.mustPrint("", "echo first > f")
	c.mustAgree()
	voter.freeze()
	t.Cleanup(voter.kill)
	other.mustPrint("first\nsecond", "mkdir d; echo second | dd of=f oflag=append conv=notrunc,fsync status=none; flock -s f cat f")
	if err := other.flocks("f"); !errors.Is(err, unix.ENOLCK) {
		t.Errorf("an exclusive lock: got %v, want %v", err, unix.ENOLCK)
	}
	voter.signal(syscall.SIGCONT)
	c.mustAgree()
	voter.mustPrint("first\nsecond", "cat f")
}

// TestMountConfirmsALocalLock has a program get a shared lock while the voter is away. The voter comes back, and locks
// the same file. The program then gets no other lock, under which it would write.
func TestMountConfirmsALocalLock(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	c, voter, other := mountedPair(t, "-session", "5s")
	c.expectIncidents("lost its lock", "no majority") // the latter for a try before the voter has woken up
	voter.mustPrint("", "touch first second; flock first true")
	c.mustAgree()
	voter.freeze()
	t.Cleanup(voter.kill)
	program := other.shell(t)
	program.must("", "exec 7<first 8<second; flock -s -w 20 7 || echo not locked")
	voter.signal(syscall.SIGCONT)
	c.until(time.Minute, func() error { return other.flocks("second") })
	voter.shell(t).must("", "exec 7<first; flock -w 20 7 || echo not locked")
	program.must("Input/output error", "flock -n 8")
}

// TestMountRunsAProgramThatIsReplaced clones a repository into a mount, packs it, and runs a program from there while
// the other node replaces it.
func TestMountRunsAProgramThatIsReplaced(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	needsPrograms(t, "git")
	c, a, b := mountedPair(t)
	origin := t.TempDir()
	a.mustPrint("", "cd "+origin+"; git init -q; cp $(command -v bash) program; git add .; git -c user.name=a -c user.email=a@example.org commit -qm a")
	a.mustPrint("", "git clone -q --no-local "+origin+" clone; cd clone; git gc -q; git fsck")
	c.mustAgree()
	running := b.shell(t)
	running.must("", "exec clone/program -c 'echo END; while read -r line; do eval \"$line\"; done'")
	a.mustPrint("", "cp $(command -v git) new; mv new clone/program")
	c.mustAgree()
	b.mustPrint("", "cmp clone/program $(command -v git)")
	running.must("", "cmp /proc/$$/exe "+origin+"/program")
}
