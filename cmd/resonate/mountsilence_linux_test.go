package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"resonate/internal/test/level"
	"resonate/internal/test/safety"
)

var silences = []time.Duration{3 * time.Second, 8 * time.Second, 20 * time.Second}

// silentDuring freezes a daemon for a time, and does some work meanwhile.
func (d *daemon) silentDuring(length time.Duration, work func()) {
	d.freeze()
	back := make(chan struct{})
	time.AfterFunc(length, func() {
		_ = d.cmd.Process.Signal(syscall.SIGCONT) // if it has exited, the next step fails
		close(back)
	})
	defer func() { <-back }()
	work()
}

// leave freezes the voter, and returns when d has no lease.
func (d *daemon) leave(voter *daemon) {
	voter.freeze()
	d.c.t.Cleanup(voter.kill)
	d.c.until(time.Minute, func() error {
		if s, err := d.status(); err != nil || s.Locks == "" {
			return fmt.Errorf("%s still has locks, or no status: %v", d.name, err)
		}
		return nil
	})
}

func (d *daemon) openDatabase(t *testing.T, name string) *dialogue {
	return startDialogue(t, exec.Command("sqlite3", "-bail", filepath.Join(d.mount(), name)))
}

const listRows = `sqlite3 -cmd '.timeout 30000' db 'select group_concat(x) from t'`

func TestMountSQLiteThroughSilences(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	needsPrograms(t, "sqlite3")
	for _, mode := range []string{"delete", "wal"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			c, voter, laptop := mountedPair(t)
			voter.mustPrint(mode, "sqlite3 db 'pragma journal_mode="+mode+"; create table t(x)'")
			c.mustAgree()
			db := laptop.openDatabase(t, "db")
			for _, length := range silences {
				voter.silentDuring(length, func() { db.insert(length.String()) })
			}
			laptop.silentDuring(3*time.Second, func() { db.insert("stall") })
			db.end()
			c.mustAgree()
			voter.mustPrint("3s,8s,20s,stall", listRows)
		})
	}
}

// Go sets O_NONBLOCK on each file in the mount.
func TestMountNonblockingWriteThroughASilence(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	c, voter, laptop := mountedPair(t)
	voter.mustPrint("", "echo old >log")
	c.mustAgree()
	voter.silentDuring(silences[0], func() {
		laptop.mustPrint("", "echo new | dd of=log oflag=append,nonblock conv=notrunc status=none")
	})
	c.mustAgree()
	voter.mustPrint("old\nnew", "cat log")
}

func startWriter(t *testing.T, c *cluster) *writerTest {
	needsPrograms(t, "soffice", debiansPython)
	writer := startDialogue(t, exec.Command(debiansPython, "testdata/writer.py", filepath.Join(c.root, "profile")))
	return &writerTest{t: t, cluster: c, laptop: c.daemons[0], writer: writer, paragraphs: 10}
}

func (w *writerTest) mustHaveSaves(name string, want int) {
	w.t.Helper()
	if got := strings.Count(w.textsOf(name), "desktop"); got != want {
		safety.Errorf(w.t, "%s and its copies have %d saved words, want %d", name, got, want)
	}
}

func TestMountLibreOfficeThroughSilences(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	c, voter, laptop := mountedPair(t)
	w, letter := startWriter(t, c), filepath.Join(laptop.mount(), "letter.odt")
	w.putDocument(voter, "letter.odt", "first")
	c.mustAgree()
	w.writer.say("open " + letter)
	for _, length := range silences {
		voter.silentDuring(length, func() { w.writer.say("save " + letter) })
	}
	w.writer.say("close " + letter)
	c.mustAgree()
	w.mustHaveSaves("letter.odt", len(silences))
}

func TestMountLibreOfficeWithoutMajority(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	c, voter, laptop := mountedPair(t, "-session", "5s")
	w := startWriter(t, c)
	tell := func(verb, name string) { w.writer.say(verb + " " + filepath.Join(laptop.mount(), name)) }
	voter.mustPrint("", "mkdir thesis")
	w.putDocument(voter, "thesis/one.odt", "first")
	w.putDocument(voter, "thesis/two.odt", "first")
	c.mustAgree()
	laptop.mustRun("lock", "-offline", "7d", filepath.Join(laptop.dir, "thesis"))
	tell("open", "thesis/one.odt")
	laptop.leave(voter)
	tell("open", "thesis/two.odt")
	tell("new", "new.odt")
	names := []string{"thesis/one.odt", "thesis/two.odt", "new.odt"}
	for _, name := range names {
		tell("save", name)
	}
	voter.signal(syscall.SIGCONT)
	voter.awaitListed("new.odt", true)
	for _, name := range names {
		tell("save", name)
		tell("close", name)
	}
	c.mustAgree()
	for _, name := range names {
		w.mustHaveSaves(name, 2)
	}
}

func TestMountCheckOutIsALock(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	for _, partition := range [][]string{nil, {"-partition", "readonly"}} {
		t.Run(fmt.Sprint(partition), func(t *testing.T) {
			t.Parallel()
			c, voter, laptop := mountedPair(t, append(partition, "-session", "5s")...)
			c.expectIncidents("ENOLCK")
			voter.mustPrint("wal", "mkdir own shared; touch own/f shared/f; sqlite3 own/db 'pragma journal_mode=wal; create table t(x)'")
			c.mustAgree()
			laptop.mustRun("lock", "-offline", "7d", filepath.Join(laptop.dir, "own"))
			laptop.mustRun("lock", "-offline", "7d", "-shared", filepath.Join(laptop.dir, "shared"))
			db := laptop.openDatabase(t, "own/db")
			db.insert("home")
			laptop.leave(voter)
			db.insert("away")
			db.end()
			laptop.stop()
			laptop.startMounted()
			program := laptop.shell(t)
			program.must("No locks available", "flock shared/f true")
			program.must("", `sqlite3 own/db "insert into t values('restarted')"; exec 7>>own/f; flock 7; echo away >&7`)
			voter.signal(syscall.SIGCONT)
			voter.awaitListed("own/f", true)
			laptop.mustRun("unlock", filepath.Join(laptop.dir, "own"))
			voter.mustPrint("refused", "flock -n own/f true || echo refused")
			program.must("", "echo back >&7; exec 7>&-")
			c.mustAgree()
			voter.mustPrint("away\nback\nhome,away,restarted", "cd own; cat f; "+listRows)
		})
	}
}

func TestMountLocksOnlyANewFileWithoutMajority(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	c, voter, laptop := mountedPair(t, "-session", "5s")
	c.expectIncidents("ENOLCK")
	program := laptop.shell(t)
	program.must("", "set -o noclobber; : >sent") // so > opens with O_EXCL
	c.mustAgree()
	laptop.leave(voter)
	program.must("No locks available", "flock sent true")
	program.must("No locks available", "flock job.lock true")
	program.must("", "exec 7>new; flock 7; echo away >&7; mv new renamed; flock 7")
	laptop.logs("job.lock", "ENOLCK", "no majority")
	if out, _ := laptop.command("status", "-dir", laptop.dir).Output(); !strings.Contains(string(out), "job.lock: ENOLCK") {
		t.Errorf("the status lacks the error:\n%s", out)
	}
	voter.signal(syscall.SIGCONT)
	voter.awaitOutput("away", "cat renamed")
	voter.mustPrint("refused", "flock -n renamed true || echo refused")
	program.must("", "echo back >&7; exec 7>&-")
	voter.mustPrint("away\nback", "flock renamed cat renamed")
}

// What a reader without a majority leaves beside a database must not disturb the machine that has it open.
func TestMountReadsAWALDatabaseWithoutMajority(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	for _, opened := range []string{"before", "meanwhile", "never"} {
		t.Run(opened, func(t *testing.T) {
			t.Parallel()
			c, voter, laptop := mountedPair(t, "-session", "5s")
			c.expectIncidents("ENOLCK")
			voter.mustPrint("wal", `sqlite3 db "pragma journal_mode=wal; create table t(x); insert into t values('a')"`)
			db, rows := voter.openDatabase(t, "db"), "a"
			insertIf := func(when string) {
				if opened == when {
					db.insert(when)
					rows += "," + when
				}
			}
			insertIf("before")
			c.settled()
			laptop.leave(voter)
			laptop.mustPrint(rows, listRows)
			laptop.mustPrint("refused", `sqlite3 db "insert into t values('x')" 2>/dev/null || echo refused`)
			laptop.freeze()
			voter.signal(syscall.SIGCONT)
			if insertIf("meanwhile"); opened == "meanwhile" { // the program's lock expires before the reader's empty log arrives
				voter.silentDuring(6*time.Second, func() { laptop.signal(syscall.SIGCONT) })
			}
			laptop.signal(syscall.SIGCONT)
			if opened != "never" { // the next save's delegation would cover an expired lock that had not reached the table
				laptop.awaitProgram("db", "exclusive")
				laptop.awaitProgram("db-shm", "exclusive")
			}
			laptop.mustPrint("", "echo back >note")
			voter.awaitOutput("back", "cat note")
			if opened == "before" {
				c.settled() // the reader's shared memory is neither sent, nor waits for the program
			}
			db.say(".timeout 30000\nselect 'done';")
			db.insert("last")
			db.end()
			c.mustAgree()
			voter.mustPrint("db\nnote", "ls")
			// The reader could not remove its shared memory, which is not synced.
			laptop.mustPrint("db\nnote", "ls -I db-shm")
			for _, d := range c.daemons { // a reader leaves its log if the one before it has not released its lock yet
				d.mustPrint(rows+",last", listRows)
			}
		})
	}
}

func TestMountWaitsForNoPeerThatHasTheFileOpen(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	c, voter, laptop := mountedPair(t)
	voter.mustPrint("wal", "mkdir d; echo old >d/f; echo old >f; sqlite3 db 'pragma journal_mode=wal; create table t(x)'")
	c.mustAgree()
	voter.shell(t).must("", "exec 7<>f 8<>d/f")
	startDialogue(t, exec.Command("sqlite3", filepath.Join(voter.dir, "db"))).say("select 'done' from sqlite_master;")
	c.settled()
	// An fsync that ends by its time-out is an incident, which fails the test.
	laptop.mustPrint("", "for i in 1 2 3; do echo $i >new; sync new; mv new f; sync .; done")
	laptop.mustPrint("", "mv f f~; echo vim >f; sync f; rm f~; sync .")
	laptop.mustPrint("", "rm -r d; sync .")
	laptop.mustPrint("", "for i in 1 2; do sqlite3 db 'insert into t values(1)'; done")
}

func TestMountWaitsForNoVoterThatIgnoresTheFile(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	c, voter, laptop := mountedPair(t, "-publish", "majority")
	c.expectIncidents("too many voters") // and no time-out
	voter.mustRun("ignore", "*.log")
	laptop.mustPrint("refused", "echo x >f.log; sync f.log 2>/dev/null || echo refused")
	laptop.logs("f.log", "too many voters")
}

func TestMountWritesMapsBackAtAStop(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	needsPrograms(t, debiansPython)
	c, voter, laptop := mountedPair(t)
	voter.mustPrint("", "printf old >f")
	c.mustAgree()
	const store = `import mmap, os, sys
f = open(sys.argv[1], "r+b"); m = mmap.mmap(f.fileno(), 0)
m[:] = input().encode(); print("done", flush=True); sys.stdin.read()
os._exit(0)`
	startDialogue(t, exec.Command(debiansPython, "-c", store, filepath.Join(laptop.mount(), "f"))).say("new")
	if out, err := laptop.command("stop", "-dir", laptop.dir).CombinedOutput(); err != nil || !strings.Contains(string(out), "python3 (") {
		t.Errorf("stop: got %q, %v; want it to name the program", out, err)
	}
	if got, err := os.ReadFile(filepath.Join(laptop.dir, "f")); string(got) != "new" {
		safety.Errorf(t, "the folder has %q, %v; want what was stored in the map", got, err)
	}
}
