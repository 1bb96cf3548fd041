package main

import (
	"testing"

	"resonate/internal/test/level"
)

func TestMountKeepsAnOpenFileUntilItIsLocked(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	needsPrograms(t, "flock")
	c, a, b := mountedPair(t)
	a.mustPrint("", "echo old >log")
	c.mustAgree()
	job := b.shell(t)
	job.must("", "exec 7>>log")

	a.mustPrint("", "rm log")
	a.problem("log")
	job.must("", "echo more >&7")
	a.holds("log", "old\nmore\n")
	c.mustAgree()

	a.mustPrint("", "echo new >temp; mv temp log")
	b.problem("log")
	job.must("", "flock 7; grep -q new log")
}
