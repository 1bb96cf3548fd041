package main

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/test/level"
)

// arrivingOperations each run in a directory of their own, with the arriving file d/f and the small file d/small. $new
// has the content of d/f. after is true on every machine in the end.
var arrivingOperations = []struct {
	name, script, after string
	waits               bool   // it needs missing bytes, or the file on the disk
	beside              string // runs while it waits
}{
	{name: "stat", script: "[ $(stat -c %s d/f) = $(stat -c %s $new) -a -r d/f ]; stat -f d/f"},
	{name: "unlink", script: "rm d/f; [ $(ls d) = small ]", after: "[ ! -e d/f ]"},
	{name: "rename", script: "mv d/f d/g; mv d/g g; [ -s g -a ! -e d/f ]", after: "cmp g $new; [ $(ls d) = small ]"},
	{name: "rename-over", script: "mv d/f d/small; [ $(ls d) = small ]", after: "cmp d/small $new; [ ! -e d/f ]"},
	{name: "replace", script: "mv d/small d/f; [ $(<d/f) = small ]", after: "[ $(cat d/*) = small ]"},
	{name: "chmod", script: "chmod 600 d/f; [ $(stat -c %a d/f) = 600 ]", after: "cmp d/f $new; [ $(stat -c %a d/f) = 600 ]"},
	{name: "touch", script: "touch -d @1000000000 d/f", after: "cmp d/f $new; [ $(stat -c %Y d/f) = 1000000000 ]"},
	{name: "chown", script: "chown $(id -u):$(id -g) d/f"},
	{name: "getxattr", script: "getfattr -d d/f; if getfattr -n user.a d/f; then false; fi"},
	{name: "overwrite", script: "echo x >d/f; [ $(<d/f) = x ]", after: "[ $(<d/f) = x ]"},
	{name: "ftruncate", script: "truncate -s 0 d/f; [ ! -s d/f ]", after: "[ -f d/f -a ! -s d/f ]"},
	{name: "truncate", script: `perl -e 'truncate "d/f", 0 or die $!'`, after: "[ -f d/f -a ! -s d/f ]"},
	{name: "fsync", script: "dd if=/dev/null of=d/f conv=notrunc,fsync oflag=nonblock"},
	{name: "create-same", script: "if mkdir d/f || ln -s x d/f || mkfifo d/f || (set -C; : >d/f); then false; fi"},
	{name: "create-beside", script: "echo x >d/g; mkdir d/e; ln -s f d/l; readlink d/l; sync d/g d"},
	{name: "chmod-directory", script: "chmod 700 d; touch d", after: "cmp d/f $new; [ $(stat -c %a d) = 700 ]"},
	{name: "rmdir", script: "rm d/small; rmdir d 2>&1 | grep 'not empty'"},
	{name: "rename-directory", script: "mv d e; [ -s e/f ]; sync .", after: "cmp e/f $new; [ ! -e d ]"},
	{name: "remove-directory", script: "rm -r d", after: "[ ! -e d ]"},
	{name: "unlink-hard-link", script: "rm d/f", after: "[ ! -e d/f ]; cmp d/link $new"},
	{name: "remove-batch", script: "rm d/f d/part d/small; rmdir d 2>&1 | grep 'not empty'", after: "[ ! -e d/f -a ! -e d/part -a -s d/rest ]"},
	{name: "read", script: "cmp d/f $new", waits: true},
	{name: "copy", script: "cp d/f d/g", after: "cmp d/f $new; cmp d/g $new", waits: true},
	{name: "append", script: "echo x >>d/f", after: "echo x | cat $new - | cmp d/f", waits: true},
	{name: "write", script: "dd if=d/small of=d/f conv=notrunc oflag=nonblock", after: "cmp -n 5 d/f d/small; cmp -i 5 d/f $new", waits: true},
	{name: "shorten", script: "truncate -s -1 d/f", after: "head -c -1 $new | cmp d/f", waits: true},
	{name: "fallocate", script: "fallocate -l 1 d/f", waits: true},
	{name: "lock", script: "flock d/f cmp d/f $new", waits: true},
	{name: "link", script: "ln d/f d/g", after: "cmp d/g $new", waits: true},
	{name: "rename-to-ignored", script: "mv d/f d/f.ignored; cmp d/f.ignored $new; rm d/f.*", after: "[ ! -e d/f ]", waits: true},
	{name: "git", script: "mv d/.git d/g", after: "[ -s d/g/objects/pack/pack-1.pack -a ! -e d/.git ]", waits: true},
	{name: "setxattr", script: "setfattr -n user.a -v b d/f", after: "cmp d/f $new; getfattr -n user.a d/f", waits: true},
	{name: "setuid", script: "mv d/f d/s; chmod u+s d/s; chmod u-s d/s; mv d/s d/f", beside: "touch -h d/[fs]", waits: true},
}

// TestMountWhileFilesArrive works on files whose contents do not move.
func TestMountWhileFilesArrive(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if !level.CanMount() {
		level.Unable(t, "needs /dev/fuse, and root or fusermount3")
	}
	t.Run("new", func(t *testing.T) { workWhileFilesArrive(t, false) })
	t.Run("edited", func(t *testing.T) { workWhileFilesArrive(t, true) })
	t.Run("pinned", func(t *testing.T) { workWhileFilesArrive(t, false, "-lazy") })
}

const (
	arrivingSize = 1 << 20
	arrivingPack = "git/d/.git/objects/pack/pack-1.pack"
)

// sendArrivingFiles has the files of arrivingOperations announced to user. Their contents come after a call of resume.
func sendArrivingFiles(t *testing.T, sources string, edited bool, args ...string) (writer, user *daemon, resume func()) {
	c, stall := newCluster(t), filepath.Join(sources, "stall")
	writer = c.add("writer")
	user = c.add("user", writer)
	user.args = append([]string{"-mount", "auto"}, args...)
	before, after := map[string]string{".resonateignore": "*.ignored\n"}, make(map[string]string)
	for i, op := range arrivingOperations {
		if before[op.name+"/d/small"] = "small"; edited {
			before[op.name+"/d/f"] = "old"
		}
		after[op.name+"/d/f"] = string(incompressible(uint64(i), arrivingSize))
	}
	after[arrivingPack] = string(incompressible(100, arrivingSize))
	putFiles(t, writer.dir, before)
	putFiles(t, sources, after)
	writer.start(envLocks+"="+clusterLocks, envStall+"="+stall)
	user.startMounted()
	c.until(2*time.Minute, func() error { return grantsLocks(t.Context(), c.daemons, true) })
	if len(args) > 0 {
		if _, err := control.Pin(t.Context(), user.client, []string{""}); err != nil {
			t.Fatal(err)
		}
	}
	c.settled()
	putFiles(t, sources, map[string]string{"stall": ""})
	resume = func() { os.Remove(stall) }
	t.Cleanup(resume)
	delete(after, "remove-batch/d/f")
	delete(after, "unlink-hard-link/d/f")
	putFiles(t, writer.dir, after)
	script := `cp "$0"/unlink-hard-link/d/f ../f; ln ../f ../link; mv ../f ../link unlink-hard-link/d`
	batch := writer.command("lock", "remove-batch/d", "--", "sh", "-ec",
		`cd remove-batch/d; cp "$0"/remove-batch/d/f f; echo x >part; echo y >rest`, sources)
	for _, cmd := range []*exec.Cmd{exec.Command("sh", "-ec", script, sources), batch} {
		cmd.Dir = writer.dir
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v: %v: %s", cmd.Args, err, out)
		}
	}
	return writer, user, resume
}

func workWhileFilesArrive(t *testing.T, edited bool, args ...string) {
	t.Parallel()
	sources := t.TempDir()
	writer, user, resume := sendArrivingFiles(t, sources, edited, args...)
	run := func(top, name, script string) {
		script = fmt.Sprintf("cd %s; new=%s/d/f; %s", filepath.Join(top, name), filepath.Join(sources, name), script)
		if out, err := exec.Command("timeout", "-s", "KILL", "100", "bash", "-ec", script).CombinedOutput(); err != nil {
			t.Errorf("%s: %v: %s", script, err, out)
		}
	}
	for _, op := range arrivingOperations {
		user.c.until(time.Minute, func() error { return hasSize(filepath.Join(user.mount(), op.name, "d/f"), arrivingSize) })
	}
	if _, err := os.Stat(filepath.Join(user.mount(), arrivingPack)); err == nil {
		t.Error("the mount shows a pack of git that has not arrived")
	}
	var prompt, waiters sync.WaitGroup
	var resumed atomic.Bool
	for _, op := range arrivingOperations {
		if !op.waits {
			prompt.Go(func() { run(user.mount(), op.name, op.script+"; ls -lR") })
			continue
		}
		waiters.Go(func() {
			if run(user.mount(), op.name, op.script); !resumed.Load() {
				t.Errorf("%s has ended without the content", op.name)
			}
		})
		// The listings go on for longer than a request may block its directory.
		prompt.Go(func() {
			run(user.mount(), op.name, "for i in 1 2 3 4 5 6; do sleep 0.4; ls -l . d; : >d/$i; done; "+op.beside)
		})
	}
	// After a minute the transfers fail, and that would end an operation that waits for one by mistake.
	tooLong := time.AfterFunc(45*time.Second, func() { t.Error("an operation that needs no content is still waiting") })
	prompt.Wait()
	tooLong.Stop()
	resumed.Store(true)
	resume()
	waiters.Wait()
	user.c.mustAgree()
	for _, op := range arrivingOperations {
		for _, top := range []string{user.mount(), writer.dir} {
			run(top, op.name, cmp.Or(op.after, "cmp d/f $new")+`; [ -z "$(find . -name '*conflict*')" ]`)
		}
	}
}

// TestMountNeedsOnlyTheStartOfArrivingFiles has transfers that would take a minute each.
func TestMountNeedsOnlyTheStartOfArrivingFiles(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	c, a, b := mountedPair(t, "-max-send", "500KB")
	const size = 30_000_000
	source := filepath.Join(t.TempDir(), "source")
	a.mustPrint("", "echo old >edited")
	c.mustAgree()
	for name, script := range map[string]string{
		"edited": `perl -e "truncate q(edited), 200000 or die"`,
		"new":    `truncate -s 200000 new`,
		"read": `exec 3<read; cmp -n 100 read $0; chmod 600 read; mv read g; mv g read; [ $(stat -Lc %a /dev/fd/3) = 600 ]
			truncate -s 200000 read; cmp read <&3`,
	} {
		a.mustPrint("", fmt.Sprintf("head -c %d /dev/urandom >%s; cp %[2]s ../f; mv ../f %s/%s", size, source, a.dir, name))
		c.until(time.Minute, func() error { return hasSize(filepath.Join(b.mount(), name), size) })
		b.mustPrint("", fmt.Sprintf("timeout -s KILL 50 bash -ec '%s' %s", script, source))
		c.settled() // what was prefetched before the announcement may stay as a temporary file for ten minutes
		a.mustPrint("", fmt.Sprintf("head -c 200000 %s | cmp %s && diff -r -x .resonate %s %s", source, name, a.dir, b.dir))
	}
}

// TestMountRemovesAFileThatItsWriterStillReads has the lock at the machine that removes the file. The writer asks for
// it only when it has read the file.
func TestMountRemovesAFileThatItsWriterStillReads(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	c, a, b := mountedPair(t, "-max-send", "1MB")
	b.mustPrint("", "echo old >f")
	c.mustAgree()
	a.mustPrint("", fmt.Sprintf("yes | head -c 100000000 >../f; mv ../f %s; touch %[1]s/done", a.dir))
	c.until(time.Minute, func() error { return hasSize(filepath.Join(b.mount(), "f"), 100_000_000) })
	b.mustPrint("", "rm f")
	c.mustAgree()
	a.mustPrint("", "[ ! -e f ]")
}

func hasSize(path string, size int64) error {
	info, err := os.Stat(path)
	if err == nil && info.Size() != size {
		return fmt.Errorf("%s has %d bytes, want %d", path, info.Size(), size)
	}
	return err
}

// TestMountFinishesWhatWaitsForATransfer has each operation outlast the time for which it may block a directory.
func TestMountFinishesWhatWaitsForATransfer(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	c, a, b := mountedPair(t, "-max-send", "1MB")
	user := b.shell(t)
	send := func(name string) {
		a.mustPrint("", "head -c 3000000 /dev/urandom >../source; mv ../source "+filepath.Join(a.dir, name))
		c.until(time.Minute, func() error { return hasSize(filepath.Join(b.mount(), name), 3000000) })
	}
	send("linked")
	user.must("2", "ln linked link && stat -c %h link")
	send("log")
	user.must("", "exec 3<log; head -c 100 <&3 >../read")
	a.mustPrint("", "echo more >>log")
	user.must("", "cat <&3 >>../read")
	c.mustAgree()
	user.must("", "cat <&3 >>../read; cmp ../read log")
	c.mustLookAlike()
}

// TestMountSyncsADirectoryBesideAnUpload has uploads that would take two minutes each.
func TestMountSyncsADirectoryBesideAnUpload(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	_, a, b := mountedPair(t, "-max-send", "100KB")
	a.mustPrint("", "mkdir d; for f in film d/film; do head -c 12000000 /dev/urandom >$f; done; echo x >note; timeout 60 sync .")
	if err := hasSize(filepath.Join(b.dir, "note"), 2); err != nil {
		t.Error(err)
	}
}

// TestMountSavesAFileThatAPeerHolds would wait for -lock-timeout if the peer did not say so.
func TestMountSavesAFileThatAPeerHolds(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	c, a, b := mountedPair(t, "-lock-timeout", "5m", "-hold", "100/50%")
	a.mustPrint("", "touch lock; mkdir d; for i in $(seq 200); do echo $i >d/$i; done")
	c.mustAgree()
	a.mustPrint("", "mv "+a.dir+"/d ../gone")
	c.until(time.Minute, func() error {
		if s, err := a.status(); err != nil || len(s.Held) == 0 {
			return fmt.Errorf("nothing is held: %v", err)
		}
		return nil
	})
	b.mustPrint("", `echo x >d/1; timeout 60 sync d/1; timeout 60 flock lock sh -ec 'echo x >d/2; sync d/2; rm d/3; sync d'`)
}
