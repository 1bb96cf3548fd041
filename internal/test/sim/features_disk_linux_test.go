package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"resonate/internal/folder"
	"resonate/locking"
	"resonate/pkg/fs/safefs"
)

// This file has the views and steps of the feature scripts about crashes, backups, links, the history and batches.

func init() {
	views["links"] = func(n *node, _ string) []string { return n.hardLinks() }
	views["unstorable"] = func(n *node, _ string) []string { return n.entries(list(n.abs(folder.UnstorableDir))) }
	views["modes"] = func(n *node, _ string) (all []string) {
		for path, f := range list(n.dir) {
			all = append(all, fmt.Sprintf("%s=%o", path, f.mode.Perm()))
		}
		return all
	}
	views["tags"] = func(n *node, _ string) (all []string) {
		for path, f := range list(n.dir) {
			if f.tag != "" {
				all = append(all, path+"="+f.tag)
			}
		}
		return all
	}
	views["contents"] = func(n *node, _ string) (all []string) {
		for _, l := range []listing{list(n.dir), list(n.abs(folder.HistoryDir))} {
			for _, f := range l {
				all = append(all, n.spell(f))
			}
		}
		return all
	}
}

// hardLinks returns "a=b" for each file with several names.
func (n *node) hardLinks() (all []string) {
	names := make(map[uint64][]string)
	for path := range list(n.dir) {
		var st syscall.Stat_t
		n.c.must(syscall.Lstat(n.abs(path), &st))
		names[st.Ino] = append(names[st.Ino], path)
	}
	for _, paths := range names {
		if slices.Sort(paths); len(paths) > 1 {
			all = append(all, strings.Join(paths, "="))
		}
	}
	return all
}

// playAll takes the steps that a step has as its operands, with semicolons between them.
func (n *node) playAll(s step) {
	for text := range strings.SplitSeq(strings.Join(s.args, " "), ";") {
		n.c.play(n.name + ":" + text)
	}
}

// diskStep takes the steps that prepare or inspect a disk.
func (n *node) diskStep(s step) (result any, err error) {
	f := n.c.feature
	switch s.verb {
	case "do":
		n.playAll(s)
	case "offline":
		n.awaitDaemon()
		n.stop(10 * time.Second)
		time.Sleep(2 * time.Second)
		n.playAll(s)
		n.awaitDaemon()
	case "track":
		return nil, n.track(s)
	case "sync":
		n.disk.Sync()
	case "cp":
		n.c.copyTree(n.abs(s.arg(0)), n.abs(s.arg(1)))
	case "spoil":
		path, _, _ := strings.Cut(s.arg(0), "=")
		info, err := os.Lstat(n.abs(path))
		if err != nil {
			return nil, err
		}
		return nil, errors.Join(n.writeEntry(s.arg(0)), os.Chtimes(n.abs(path), info.ModTime(), info.ModTime()))
	case "noise":
		for _, arg := range s.args[:len(s.args)-1] {
			path, word, _ := strings.Cut(arg, "=")
			word = cmp.Or(word, path)
			var seed [32]byte
			copy(seed[:], word)
			data := make([]byte, number(s.arg(len(s.args)-1)))
			_, _ = rand.NewChaCha8(seed).Read(data) // never fails
			f.spellings[string(data)] = word
			err = errors.Join(err, os.MkdirAll(n.abs(path+"/.."), 0o755), os.WriteFile(n.abs(path), data, 0o644))
		}
	case "grow":
		interval, files := duration(s.arg(1)), number(s.arg(2))
		n.c.clients.Go(func() {
			for i := 1; i <= files; i++ {
				n.c.must(n.writeEntry(fmt.Sprintf("%s/%d=x", s.arg(0), i)))
				time.Sleep(interval)
			}
		})
	case "insert":
		for _, path := range s.args[:len(s.args)-1] {
			data, failed := os.ReadFile(n.abs(path))
			data = slices.Insert(data, len(data)/2, []byte(s.arg(len(s.args)-1))...)
			err = errors.Join(err, failed, os.WriteFile(n.abs(path), data, 0o644))
		}
	case "same-metadata":
		seen := make(map[string]bool)
		for _, other := range n.c.nodes {
			info, err := os.Lstat(other.abs(s.arg(0)))
			if err != nil {
				return nil, err
			}
			seen[fmt.Sprint(info.Mode(), info.ModTime())] = true
		}
		return len(seen) == 1, nil
	case "guard":
		has := func(word string) bool {
			path, want, exact := strings.Cut(word, "=")
			got := n.read(path)
			return got == want && exact || got != "" && !exact
		}
		n.fault = func(l safefs.Label) error {
			if !has(s.arg(0)) && !has(s.arg(1)) {
				n.c.fail("lost", "at %s, %s has neither %s nor %s", l, n.name, s.arg(0), s.arg(1))
			}
			return nil
		}
	default:
		return n.faultStep(s)
	}
	return nil, err
}

// faultStep takes the steps that make a daemon fail at a label, or allow it to exit.
func (n *node) faultStep(s step) (result any, err error) {
	die := func() { // it starts again without its peers
		n.fault = nil
		n.c.play(n.name+": cut 10s", n.name+": kill 2s")
	}
	switch s.verb {
	case "may-exit":
		n.ailingUntil = time.Now().Add(time.Hour)
	case "deny":
		n.fault = func(l safefs.Label) error {
			if string(l) == s.arg(0) {
				return syscall.EPERM
			}
			return nil
		}
	case "kill-at":
		for range number(s.arg(1)) - 1 {
			n.c.play(n.name + " at " + s.arg(0) + ": sleep 0s")
		}
		n.c.play(n.name + " at " + s.arg(0) + ": do cut 10s; kill 2s")
	case "kill-before-commit":
		applied := false
		n.fault = func(l safefs.Label) error {
			if applied = applied || l == "apply.intent"; applied && l == "commit.sync" {
				die()
			}
			return nil
		}
	case "published":
		return strings.Contains(n.c.log.String(), " "+n.name+" msg=published") || strings.Contains(n.c.log.String(), " "+n.name+` msg="published`), nil
	case "traffic":
		before := n.c.feature.bytesSent
		n.c.feature.bytesSent = 0
		for _, other := range n.c.nodes {
			n.c.feature.bytesSent += other.status().BytesSent
		}
		sent := n.c.feature.bytesSent - before
		if len(s.args) > 0 && sent <= uint64(number(s.arg(0))) {
			return true, nil
		}
		return sent, nil
	default:
		return n.scanStep(s)
	}
	return nil, nil
}

// historyCommand takes the steps of the history, and of batches without a lock service.
func (n *node) historyCommand(ctx context.Context, s step, path string) (result any, err error) {
	r, f := n.daemon.replica, n.c.feature
	id, scope := locking.RequestID{1}, locking.Scope{Kind: locking.Tree}
	switch s.verb {
	case "bring-back":
		var at time.Time
		if ago := s.option("ago"); ago != "" {
			at = time.Now().Add(-duration(ago))
		}
		return r.Restore(ctx, path, at)
	case "kept-inode":
		kept, err := r.History(ctx, path)
		if len(kept) != 1 {
			return len(kept), err
		}
		info, err := os.Lstat(n.abs(kept[0].File))
		return err == nil && os.SameFile(info, f.inode), err
	case "identity":
		same := r.Node() == f.node
		f.node = r.Node()
		return map[bool]string{false: "new", true: "same"}[same], nil
	case "batch":
		r.HoldBatch(id, scope)
		n.c.asUser(func() { n.playAll(s) })
		return nil, r.EndBatch(ctx, id)
	case "undoable":
		scope.Path = path
		return nil, r.HoldUndoable(ctx, id, scope)
	case "undo":
		return nil, errors.Join(r.UndoBatch(ctx, id), r.EndBatch(ctx, id))
	}
	return nil, errNoCommand
}
