package sim

import (
	"context"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/replica"
	"resonate/internal/folder/ignore"
)

// In a mixed cluster each node keeps its own part of the folder. This file has the steps of its users. The judge is in
// the files mixed_copies and mixed_claims.

// A share is what the user of a node has asked it to keep.
type share struct {
	ignored   []string // names, at any depth
	selection ignore.Selection
	demands   bool // the user has read, pinned or changed a file, or a peer has called fsync
}

func (s *share) ignores(path string) bool {
	return slices.ContainsFunc(strings.Split(path, "/"), func(name string) bool { return slices.Contains(s.ignored, name) })
}

// wants reports whether a node has to download a file without being asked.
func (n *node) wants(path string) bool {
	return !n.lazy && n.mode != replica.Send && !n.ignores(path) && !n.selection.LeavesOut(path, false)
}

// mixedStep takes a step at a node of a mixed cluster. It returns false for one that any script can take.
func (n *node) mixedStep(s step) bool {
	m := n.c.mixed
	_, isDeed := verbs[s.verb]
	n.demands = n.demands || isDeed || s.verb == "read" || s.verb == "pin"
	do := mixedSteps()[s.verb]
	if do == nil {
		return false
	}
	n.awaitDaemon()
	n.c.note("%s: %s", n.name, s)
	m.count()
	do(n, s)
	return true
}

func mixedSteps() map[string]func(*node, step) {
	return map[string]func(*node, step){
		"ignore":        (*node).ignoreName,
		"unignore":      (*node).unignoreName,
		"select":        (*node).changeSelection,
		"select-add":    (*node).changeSelection,
		"select-remove": (*node).changeSelection,
		"select-all":    (*node).changeSelection,
		"approve":       func(n *node, s step) { n.order(s) },
		"revert":        (*node).revertHeld,
		"restart":       (*node).restartAlone,
		"status":        (*node).judgeStatus,
		"wait":          (*node).judgeWait,
		"wait-majority": (*node).judgeMajority,
		"fsync":         (*node).judgeFsync,
	}
}

// order gives the daemon a command of the feature scripts, and again if the daemon ends meanwhile.
func (n *node) order(s step) {
	for len(n.c.Faults) == 0 {
		n.awaitDaemon()
		d := n.daemon
		n.call(func(ctx context.Context, _ *replica.Replica) error {
			_, err := n.replicaCommand(ctx, s)
			return err
		})
		if d.serving {
			return
		}
	}
}

func (n *node) ignoreName(s step) {
	n.order(s)
	n.ignored = append(n.ignored, s.args...)
	ignored := maps.Clone(n.files())
	maps.DeleteFunc(ignored, func(path string, _ file) bool { return !n.ignores(path) })
	n.c.mixed.withdraw(n, ignored.lines())
}

func (n *node) unignoreName(s step) {
	n.ignored = slices.DeleteFunc(slices.Clone(n.ignored), s.has)
	n.c.mixed.widened(n)
	n.order(s)
}

func (n *node) changeSelection(s step) {
	n.c.mixed.widened(n)
	n.order(s)
	n.readSelection()
}

// readSelection asks the daemon, which may refuse a choice, and lets it follow renames.
func (n *node) readSelection() {
	n.call(func(ctx context.Context, r *replica.Replica) error {
		chosen, err := r.Selection(ctx, "")
		if err != nil {
			return err
		}
		marks := map[string]bool{"": chosen.All}
		for _, dir := range slices.Concat(chosen.Selected, chosen.Unselected) {
			marks[dir] = slices.Contains(chosen.Selected, dir)
		}
		n.selection = ignore.NewSelection(marks)
		return nil
	})
}

// revertHeld gives up the changes that status lists as held.
func (n *node) revertHeld(s step) {
	for _, h := range n.status().Held {
		s.args = append(s.args, h.Path)
		for line := range list(n.abs(h.Path)).lines() {
			if d := n.c.ledger.owed[line]; d != nil && d.node == n {
				delete(n.c.ledger.owed, line)
			}
		}
	}
	if len(s.args) > 0 {
		n.order(s)
	}
}

// acceptLost is "resonate lost accept". It cancels no debt: a content that is on some disk is not lost.
func (n *node) acceptLost() {
	n.c.note("%s: lost accept", n.name)
	n.call(func(ctx context.Context, r *replica.Replica) error {
		_, err := r.AcceptLost(ctx, nil, false)
		return err
	})
}

// makeParents creates the directories for a step that puts a file somewhere, as "mkdir -p" does.
func (n *node) makeParents(v verb, s step) {
	if paths := v.paths(s); s.verb == "save" || s.verb == "create" || s.verb == "move" && len(list(n.abs(paths[0]))) > 0 {
		_ = os.MkdirAll(n.abs(path.Dir(paths[len(paths)-1])), 0o755) // else the step fails
	}
}

// restartAlone restarts a daemon while it hears of no other node, and wants the same holds afterwards.
func (n *node) restartAlone(s step) {
	const settle = 3 * time.Second
	holds := func() []string {
		time.Sleep(settle)
		return slices.Sorted(slices.Values(wordsOf(n.status().Held, func(h control.Held) string { return h.Path + "=" + h.Kind })))
	}
	n.traps, n.alone = nil, true
	defer func() { n.alone = false }()
	n.atCables(step{args: []string{"0s"}}, (*cable).cut)
	before := holds()
	n.startAgain(s.has("killed"))
	if after := holds(); !slices.Equal(before, after) {
		n.c.fail("hold", "%s has held %v before its restart, and holds %v", n.name, before, after)
	}
}

func (n *node) startAgain(killed bool) {
	old := n.daemon
	if killed {
		n.kill(0)
	} else {
		n.stop(0)
	}
	n.c.await(n.name+" runs again", func() bool { return n.daemon != old && n.daemon.serving })
}

// keepAll ends the node's mode, patterns and selection. A lazy node stays lazy.
func (n *node) keepAll() {
	if len(n.ignored) > 0 {
		n.mixedStep(step{"unignore", slices.Compact(slices.Sorted(slices.Values(n.ignored)))})
	}
	if !n.selection.IsZero() {
		n.mixedStep(step{verb: "select-all"})
	}
	if n.mode != replica.Both {
		n.c.note("%s gets mode=both", n.name)
		n.c.mixed.publishLocal(n)
		n.mode = replica.Both
		n.startAgain(false)
	}
}
