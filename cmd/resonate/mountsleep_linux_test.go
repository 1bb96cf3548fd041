package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"resonate/internal/test/level"
)

// awaitListed waits until "resonate locks" shows a text, or no longer does.
func (d *daemon) awaitListed(text string, want bool) {
	d.c.t.Helper()
	d.c.until(time.Minute, func() error {
		if out := d.mustRun("locks"); strings.Contains(out, text) != want {
			return fmt.Errorf("%s lists %q: want %v; got %s", d.name, text, want, out)
		}
		return nil
	})
}

// TestMountLocksAfterASleep freezes a node for longer than its session. Each of its programs has locked one file, and
// written to another.
func TestMountLocksAfterASleep(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	const fenced = "Input/output error"
	programs := []struct {
		name, mode, meanwhile, want string
		shell                       *shell
	}{
		{name: "idle", mode: "-x", meanwhile: "echo other >note"},
		{name: "reader", mode: "-s", meanwhile: "cat reader.lock"},
		{name: "taken", mode: "-x", meanwhile: "flock taken.lock true", want: fenced},
		{name: "upgraded", mode: "-s", meanwhile: "flock upgraded.lock true", want: fenced},
		{name: "changed", mode: "-x", meanwhile: "echo other >>changed.data", want: fenced},
		{name: "deleted", mode: "-x", meanwhile: "rm deleted.data", want: fenced},
	}
	c, voter, laptop := mountedPair(t, "-session", "5s")
	c.expectIncidents("lost its lock")
	for i, p := range programs {
		programs[i].shell = laptop.shell(t)
		programs[i].shell.must("", fmt.Sprintf("touch %s.lock; exec 7<%[1]s.lock; flock %s 7; echo before >%[1]s.data", p.name, p.mode))
	}
	for _, p := range programs {
		voter.awaitListed(p.name+".lock", true)
	}
	c.mustAgree()
	for round := range 2 {
		laptop.freeze()
		voter.awaitListed("idle.lock", false)
		for _, p := range programs {
			if round == 0 {
				voter.mustPrint("", p.meanwhile)
			}
		}
		laptop.signal(syscall.SIGCONT)
		voter.awaitListed("idle.lock", true)
		for _, p := range programs {
			p.shell.must(p.want, "echo after >>"+p.name+".data")
			laptop.awaitListed(p.name+".lock", p.want == "")
		}
		c.mustAgree()
	}
	voter.mustPrint("before after after", "flock -n idle.lock true || flock -n reader.lock true || echo $(cat idle.data)")
	for _, p := range programs {
		p.shell.must("", "exec 7<&-")
		voter.mustPrint("", "flock -w 60 "+p.name+".lock true")
	}
}

// TestMountLocksWhileTheVoterSleeps has one program wait for a lock, and another hold one, when the majority goes.
func TestMountLocksWhileTheVoterSleeps(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	c, voter, laptop := mountedPair(t, "-session", "5s")
	c.expectIncidents("no majority")
	t.Cleanup(voter.kill)
	voter.mustPrint("", "touch held wanted")
	c.mustAgree()
	holder, waiter := laptop.shell(t), laptop.shell(t)
	holder.must("", "exec 7>>held; flock 7; echo before >&7")
	voter.awaitListed("held", true)
	voter.mustPrint("", "flock wanted true")
	voter.freeze()
	begun := time.Now()
	waiter.must("No locks available", "flock -w 60 wanted true")
	laptop.logs("cannot be granted or renewed", "no majority")
	holder.must("Input/output error", "echo during >&7")
	holder.must("No locks available", "flock 7; flock 7")
	holder.must("before", "flock -s 7 && cat held")
	if n, most := laptop.logged("cannot be granted or renewed"), 2*(1+int(time.Since(begun).Minutes())); n > most {
		t.Errorf("the cause is logged %d times, want at most %d", n, most)
	}
	voter.signal(syscall.SIGCONT)
	c.until(time.Minute, func() error { return grantsLocks(t.Context(), c.daemons, true) })
	laptop.awaitListed("held", true)
	holder.must("", "echo after >&7; exec 7>&-")
	voter.mustPrint("before after", "echo $(flock held cat held)")
}

// TestMountKeepsNoCopyOfSharedMemory has a peer write to a database that a frozen node has open in WAL mode.
func TestMountKeepsNoCopyOfSharedMemory(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	needsPrograms(t, "sqlite3")
	c, voter, laptop := mountedPair(t, "-session", "5s")
	c.expectIncidents("lost its lock")
	laptop.mustPrint("wal", "sqlite3 db 'pragma journal_mode=wal; create table t (n)'")
	program := laptop.shell(t)
	program.must("1", "coproc sqlite3 db; echo 'insert into t values (1); select 1;' >&${COPROC[1]}; read -r n <&${COPROC[0]}; echo $n")
	voter.awaitProgram("db-shm", "exclusive")
	c.mustAgree()
	laptop.freeze()
	voter.awaitListed("sqlite3", false)
	voter.mustPrint("", "sqlite3 -cmd '.timeout 60000' db 'insert into t values (2)'")
	laptop.write("db-shm", "pages that the kernel has written back")
	laptop.signal(syscall.SIGCONT)
	laptop.logs("has lost its lock") // of either file, which cuts off both
	c.until(time.Minute, func() error {
		if _, err := os.Stat(filepath.Join(laptop.dir, "db-shm")); err == nil {
			return errors.New("db-shm is still there")
		}
		return nil
	})
	program.must("", "{ kill -KILL $COPROC_PID; wait; } 2>/dev/null")
	c.mustAgree()
	laptop.mustPrint("2", "find . -name 'db-shm?*'; sqlite3 -cmd '.timeout 60000' db 'select count(*) from t'")
}
