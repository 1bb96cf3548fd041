package sim

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"resonate/replica"
)

// agreeWithin bounds the simulated time that nodes may take to agree: a few lock sessions.
const agreeWithin = 2 * time.Minute

// restTime is for how long nodes that agree must send nothing.
const restTime = time.Second

// mustAgree fails the test unless all nodes come to be in sync and silent, with equal folders.
func (c *cluster) mustAgree() {
	c.t.Helper()
	err := c.awaitRest()
	first := list(c.nodes[0].dir)
	for _, n := range c.nodes[1:] {
		c.mustHold(n, first)
	}
	c.must(err)
}

func (c *cluster) awaitRest() error {
	var before uint64
	for end := time.Now().Add(agreeWithin); ; time.Sleep(restTime) {
		sent, err := c.inSync()
		if err == nil && sent == before {
			return nil
		}
		if time.Now().After(end) {
			return errors.Join(fmt.Errorf("no rest in %v: %d messages in the last second", agreeWithin, sent-before), err)
		}
		before = sent
	}
}

// inSync returns how many messages the nodes have sent, and what keeps them from being in sync.
func (c *cluster) inSync() (sent uint64, err error) {
	roots, sessions := make(map[string]bool), 0
	for _, n := range c.nodes {
		s, failed := n.daemon.Load().replica.Status(c.ctx)
		if s.State != "in sync" {
			err = errors.Join(err, failed, fmt.Errorf("%s is %q, problems: %v", n.name, s.State, s.Problems))
		}
		roots[s.Roots.State] = true
		sessions += len(s.Peers)
		sent += s.MessagesSent
	}
	if len(roots) > 1 || sessions < 2*len(c.cables) {
		err = errors.Join(err, fmt.Errorf("%d roots, and sessions on %d of %d cables", len(roots), sessions/2, len(c.cables)))
	}
	return sent, err
}

// mustHold fails the test unless a node's folder is as wanted, and has all nodes explain the first difference.
func (c *cluster) mustHold(n *node, want listing) {
	c.t.Helper()
	got := list(n.dir)
	all := maps.Clone(got)
	maps.Copy(all, want)
	for _, path := range slices.Sorted(maps.Keys(all)) {
		if got[path] == want[path] {
			continue
		}
		c.t.Errorf("%s has %v at %s, want %v", n.name, got[path], path, want[path])
		for _, n := range c.nodes {
			why, err := n.daemon.Load().replica.Why(c.ctx, path)
			text, _ := json.Marshal(why)
			c.t.Logf("%s says: %s %v", n.name, text, err)
		}
		return
	}
}

// mustKeep fails the test unless each content is in a folder or in a history.
func (c *cluster) mustKeep(contents map[string]bool) {
	c.t.Helper()
	lost := maps.Clone(contents)
	for _, n := range c.nodes {
		for _, dir := range []string{n.dir, filepath.Join(n.dir, replica.StateDir, "history")} {
			for _, f := range list(dir) {
				delete(lost, f.content)
			}
		}
	}
	for content := range lost {
		c.t.Errorf("%.12q is lost", content)
	}
}

// A listing is what a user sees at and below a path, by relative paths.
type listing map[string]file

type file struct {
	mode    fs.FileMode
	content string // or the target of a symbolic link
}

func (f file) String() string { return fmt.Sprintf("%v %.12q", f.mode, f.content) }

// list leaves out what vanishes while it reads.
func list(top string) listing {
	found := make(listing)
	_ = filepath.Walk(top, func(path string, info fs.FileInfo, err error) error {
		if err != nil {
			return nil
		}
		if info.Name() == replica.StateDir {
			return fs.SkipDir
		}
		f := file{mode: info.Mode()}
		if f.mode.IsRegular() {
			text, _ := os.ReadFile(path)
			f.content = string(text)
		} else {
			f.content, _ = os.Readlink(path)
		}
		rel, _ := filepath.Rel(top, path)
		found[rel] = f
		return nil
	})
	return found
}
