package replica

import (
	"strings"
	"testing"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/disk/reader"
	"resonate/pkg/fs/safefs"
)

// causeAt returns the cause of the problem that a node reports for a path, or "".
func (n *node) causeAt(path string) string {
	for _, p := range n.status().Problems {
		if p.Path == path {
			return p.Cause
		}
	}
	return ""
}

func TestFileInUseWaitsWhileOthersGoOn(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", tree{"held": "1"}), startNode(t, "b", nil)
	connect(a, b)
	settled(t, a, b)
	b.on("apply.swap", func() error { return safefs.ErrInUse })
	a.write("held", "2")
	until(t, "it is reported", func() bool { return strings.HasPrefix(b.causeAt("held"), "in use") })
	a.write("other", "3")
	holds(t, tree{"held": "1", "other": "3"}, b)
	b.on("apply.swap", nil)
	holds(t, tree{"held": "2", "other": "3"}, a, b)
	until(t, "the report ends", func() bool { return b.causeAt("held") == "" })
}

func TestUnreadFileIsNotDeleted(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		err    error
		cause  string
		blocks bool
	}{{safefs.ErrInUse, "in use", true}, {safefs.ErrCloudOnly, "only in the cloud", false}} {
		a := startNode(t, "a", tree{"f": "1"})
		settled(t, a)
		a.inLoop(func(r *Replica) {
			r.paths.setHashing("f", &hashState{trigger: changecheck.ByScan})
			r.scanner.hashed(&reader.Result{Path: "f", Err: row.err})
			p := r.problems.First("f")
			if p == nil || !strings.Contains(p.Cause, row.cause) || (r.blockedAt("") != nil) != row.blocks {
				t.Errorf("%v: got the problem %+v, which blocks: %v", row.err, p, r.blockedAt(""))
			}
			if r.at("f").change != nil || !r.tree.Get("f").Live() {
				t.Errorf("%v: the file counts as changed", row.err)
			}
		})
		if row.blocks {
			until(t, "it is tried again without an event", func() bool { return a.causeAt("f") == "" })
		}
	}
}
