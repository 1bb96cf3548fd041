package sim

import (
	"fmt"
	"testing"
	"time"
)

func TestStoreGetsAChangeWhenTheFolderIsQuiet(t *testing.T) {
	scenario(t, "cluster store\nnode A\nA: create a w1\nagree", func(c *cluster) {
		for _, word := range []string{"w2", "w3", "w4"} { // one of them may meet a poll
			before := c.bucket.writes
			if c.play("A: save a "+word, "sleep "+(2*storeQuiet).String()); c.bucket.writes == before {
				c.fail("late", "%s is not uploaded", word)
			}
			c.play("sleep 500ms")
		}
	})
}

func TestStoreGetsASingleSaveEarlyAndGathersSteadyWork(t *testing.T) {
	scenario(t, "cluster store\nnode A\nA: create a w1\nagree", func(c *cluster) {
		// uploads counts the writes for some saves, until two fifths of the quiet time after the last.
		uploads := func(words ...string) (n int) {
			before := c.bucket.writes
			for _, word := range words {
				c.play("A: save a "+word, "sleep "+(storeQuiet*2/5).String())
			}
			n = int(c.bucket.writes - before)
			c.play("sleep " + (storeQuiet * 3 / 2).String())
			return n
		}
		if uploads("w2") == 0 || uploads("w3") == 0 {
			c.fail("late", "a single save is not uploaded early")
		}
		uploads("w4", "w5")
		if uploads("w6", "w7") > 0 && uploads("w8", "w9") > 0 { // one of them may meet a poll
			c.fail("restless", "steady work is uploaded early")
		}
	})
}

func TestStoreIsTriedAgainBeforeThePoll(t *testing.T) {
	scenario(t, "cluster store\nnode A\nA: create a w1\nagree", func(c *cluster) {
		for _, word := range []string{"w2", "w3", "w4"} { // one of them may meet a poll
			before := c.bucket.writes
			if c.play("store away 1s", "A: save a "+word, "sleep 2s"); c.bucket.writes == before {
				c.fail("late", "%s is not uploaded", word)
			}
		}
	})
}

func TestStoreGetsChangesOfABusyFolder(t *testing.T) {
	scenario(t, "cluster store\nnode A\nnode B\nagree", func(c *cluster) {
		for i := range 4 * storePoll / (storeQuiet / 2) {
			c.play(fmt.Sprint("A: save a w", int(i)), "sleep "+(storeQuiet/2).String())
		}
		if c.node("B").read("a") == "" {
			c.fail("late", "B has no version of a file that keeps changing")
		}
	})
}

func TestIdleMachinesListOnceAPoll(t *testing.T) {
	scenario(t, "cluster store\nnode A\nnode B\nnode C\nA: create a w1\nB: create b w2\nagree\nC: remove a\nagree", func(c *cluster) {
		const polls = 30
		b := c.bucket
		lists, writes := b.lists, b.writes
		if time.Sleep(polls * storePoll); b.lists-lists > 3*(polls+1) || b.writes > writes {
			c.fail("restless", "%d listings and %d writes in %d polls", b.lists-lists, b.writes-writes, polls)
		}
	})
}

// The replica would wait for 30 seconds for the author of the file, which never connects.
func TestStoreStandsInForAnAbsentAuthor(t *testing.T) {
	const lines = "cluster store turns\nnode A\nnode B\nA: mkdir d\nA: create d/a w1\nagree\n" +
		"A: turn\nA: rm-r d\nA: create d w2\nB: create d/b w3\nA: sync"
	scenario(t, lines, func(c *cluster) {
		begun := time.Now()
		if c.play("B: turn", "B: sync"); time.Since(begun) > 10*time.Second {
			c.fail("late", "the round took %v", time.Since(begun))
		}
		c.play("agree")
	})
}

// B is in the middle of a play, and A of an upload, when the store stops answering.
func TestHangingStoreDelaysNoPeerAndNoLock(t *testing.T) {
	const lines = "cluster store cables locks\nnode A\nnode B\nnode C\nagree\nC: cut 10m\nsleep 2m\n" +
		"B at store.get.packs: store hang 1m\nC: create c w1\nC: sync"
	scenario(t, lines, func(c *cluster) {
		c.play("B: collect", "sleep 1s", "A: create a w2", "sleep 1s")
		if !time.Now().Before(c.bucket.hangUntil) || c.node("B").read("a") == "" {
			c.fail("late", "B does not have the file of A, or the store does not hang")
		}
		begun := time.Now()
		if c.play("B: lock a", "B: save a w3", "B: unlock a", "sleep 500ms"); time.Since(begun) > 2*time.Second {
			c.fail("late", "the lock took %v", time.Since(begun))
		}
		if c.node("A").read("a") != c.node("B").read("a") {
			c.fail("late", "A does not have the edit of B")
		}
	})
}
