package sim

import (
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
		"A: edit other w2 1": false, "A: remove other": true, "A: move other new": true, "A: wait": true, "B: wait": true,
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
