package sim

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
)

// A growingLog is a file at A that gets a line ten times a second. B receives it.
type growingLog struct {
	*cluster
	size int64
}

func withLog(t *testing.T, size int, f func(*growingLog)) {
	t.Helper()
	scenario(t, "cluster locks\nnode A\nnode B\nA: create other w1\nagree", func(c *cluster) {
		l := &growingLog{cluster: c}
		l.add(countUpTo(size))
		c.must(c.awaitRest())
		time.Sleep(3 * time.Second)
		f(l)
	})
}

func (l *growingLog) add(text string) {
	l.size += int64(len(text))
	for _, dir := range []string{l.ledger.mirror, l.node("A").dir} {
		l.must(write(dir+"/log", os.O_CREATE|os.O_APPEND, text))
	}
}

// grow appends lines, and returns how many of them B has had before the next.
func (l *growingLog) grow(lines int) (arrived int) {
	for range lines {
		l.add("line\n")
		if time.Sleep(100 * time.Millisecond); l.hasArrived() {
			arrived++
		}
	}
	return arrived
}

func (l *growingLog) hasArrived() bool {
	info, err := os.Stat(l.node("B").dir + "/log")
	return err == nil && info.Size() == l.size
}

func TestFileThatKeepsChangingIsPaced(t *testing.T) {
	withLog(t, 1<<20, func(l *growingLog) {
		for range 2 {
			if l.grow(1) != 1 {
				l.fail("late", "the first line after a rest has not left at once")
			}
			if arrived := l.grow(50); arrived > 12 {
				l.fail("wrong", "%d of 50 lines were sent by themselves", arrived)
			}
			if time.Sleep(2500 * time.Millisecond); !l.hasArrived() {
				l.fail("late", "the last line has not arrived after a rest")
			}
		}
	})
}

func TestSmallFileIsNotPaced(t *testing.T) {
	withLog(t, 40<<10, func(l *growingLog) {
		if arrived := l.grow(20); arrived != 20 {
			l.fail("late", "%d of 20 saves have left at once", arrived)
		}
	})
}

func TestPauseEndsForWhatNeedsTheFile(t *testing.T) {
	for step, ends := range map[string]bool{
		"A: edit other w2 1": false, "A: move other new": false, "A: wait": true, "B: wait": true,
		"B: lock log": true,
	} {
		t.Run(strings.ReplaceAll(step, " ", "-"), func(t *testing.T) {
			withLog(t, 1<<20, func(l *growingLog) {
				l.grow(25)
				if l.play(step, "sleep 100ms"); l.hasArrived() != ends {
					l.fail("wrong", "B has the last line: %v, want %v", !ends, ends)
				}
			})
		})
	}
}

// The second request finds the lock at B, where no recall would end a pause at A.
func TestEachLockGetsAPacedFile(t *testing.T) {
	withLog(t, 1<<20, func(l *growingLog) {
		for round := range 4 {
			l.grow(4)
			if l.play("B: lock log"); !l.hasArrived() {
				l.fail("wrong", "round %d: B has the lock, but not the last line", round)
			}
			l.play("B: unlock log", "sleep 100ms")
		}
	})
}

// versions returns how many earlier versions of a file B has received.
func (l *growingLog) versions(path string) int {
	records, err := l.node("B").daemon.replica.History(l.ctx, path)
	l.must(err)
	return len(records)
}

func TestOtherWorkDoesNotAddVersions(t *testing.T) {
	for name, work := range map[string]func(sh *shell, file string){
		"delete":         func(sh *shell, file string) { sh.remove(file) },
		"rename":         func(sh *shell, file string) { sh.move(file, file+".done") },
		"save-by-rename": func(sh *shell, file string) { sh.write("new", sh.word()); sh.move("new", file) },
		"commit":         func(sh *shell, _ string) { sh.edit("repo/src/f0"); sh.gitCommit("repo") },
	} {
		t.Run(name, func(t *testing.T) {
			withLog(t, 1<<20, func(l *growingLog) {
				sh := l.prepareSpool()
				for i := range 50 {
					work(sh, fmt.Sprint("spool/f", i))
					l.grow(2)
				}
				l.must(sh.err)
				if got := l.versions("log"); got > 15 { // the log alone leaves about ten
					l.fail("wrong", "100 lines have left %d versions", got)
				}
			})
		})
	}
}

// prepareSpool syncs a repository and the files spool/f0 to spool/f49, and returns a shell at A.
func (l *growingLog) prepareSpool() *shell {
	sh := newShell(l.node("A").dir)
	sh.gitInit("repo", 1)
	sh.fill("spool", 50)
	time.Sleep(3 * time.Second)
	return sh
}

func TestDeletionFollowsThePausedEdit(t *testing.T) {
	withLog(t, 1<<20, func(l *growingLog) {
		sh, b := l.prepareSpool(), l.node("B")
		l.grow(25)
		explained := false
		for i := range 30 {
			file := fmt.Sprint("spool/f", i)
			l.add(file + "\n")
			sh.remove(file)
			time.Sleep(300 * time.Millisecond)
			explained = explained || strings.Contains(fmt.Sprint(l.node("A").why(file)), "is sent after log")
			log := b.read("log")
			for j := range i + 1 {
				file := fmt.Sprint("spool/f", j)
				switch deleted := b.read(file) == ""; {
				case deleted && !strings.Contains(log, file+"\n"):
					l.fail("wrong", "B has deleted %s, and its log lacks that record", file)
				case !deleted && (j == 0 || j < i-8): // the first one prioritizes the log, and the others wait for one pause
					l.fail("late", "B still has %s after the deletion of f%d", file, i)
				}
			}
		}
		if !explained {
			l.fail("wrong", "why has never named the log")
		}
	})
}

func TestJournalPausesWithItsDatabase(t *testing.T) {
	withLog(t, 1, func(l *growingLog) {
		sh := newShell(l.node("A").dir)
		sh.write("app.db", sh.databasePages()+countUpTo(1<<20))
		time.Sleep(3 * time.Second)
		for range 100 {
			sh.write("app.db-journal", fmt.Sprintf("%-4152s", sh.word()))
			time.Sleep(50 * time.Millisecond)
			l.must(write(sh.abs("app.db"), 0, sh.databasePages()))
			sh.remove("app.db-journal")
			time.Sleep(50 * time.Millisecond)
		}
		if got := l.versions("app.db"); got > 24 { // a journal that is sent with the database adds one when it goes
			l.fail("wrong", "100 commits have left %d versions", got)
		}
	})
}
