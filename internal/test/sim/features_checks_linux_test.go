package sim

import (
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/replica"
	"resonate/internal/folder"
	"resonate/merkle"
)

// views are what a feature script can check at a node. Each is a list of words.
var views = map[string]func(n *node, path string) []string{
	"files":          func(n *node, _ string) []string { return n.entries(list(n.dir)) },
	"temps":          func(n *node, _ string) []string { return n.entries(list(n.abs(folder.TmpDir))) },
	"not-downloaded": func(n *node, _ string) []string { return slices.Collect(maps.Keys(n.notDownloaded(""))) },
	"synced":         func(n *node, _ string) []string { return n.treePaths(false) },
	"deleted":        func(n *node, _ string) []string { return n.treePaths(true) },
	"status":         func(n *node, _ string) []string { return fields(n.status()) },
	"held": func(n *node, _ string) []string {
		return wordsOf(n.status().Held, func(h control.Held) string { return h.Path + "=" + h.Kind })
	},
	"problems": func(n *node, _ string) []string {
		return wordsOf(n.status().Problems, func(p control.Problem) string { return p.Path + "=" + p.Cause })
	},
	"notes": func(n *node, _ string) []string {
		return wordsOf(n.status().Notes, func(p control.Problem) string { return p.Path + "=" + p.Cause })
	},
	"untaken": func(n *node, _ string) []string {
		return wordsOf(n.status().Untaken, func(u control.UnappliedChange) string { return u.Path })
	},
	"history": func(n *node, _ string) []string {
		all := query(n, func(r *replica.Replica, ctx context.Context) ([]control.HistoryVersion, error) {
			return r.History(ctx, "")
		})
		return wordsOf(all, func(k control.HistoryVersion) string { return k.Path + "=" + n.spell(list(n.abs(k.File))[""]) })
	},
	"splits": func(n *node, _ string) []string {
		all := query(n, func(r *replica.Replica, ctx context.Context) ([]control.Conflict, error) { return r.Conflicts(ctx, "") })
		all = slices.DeleteFunc(all, func(c control.Conflict) bool { return c.Split == nil })
		return wordsOf(all, func(c control.Conflict) string { return c.Path + "=" + c.Split.To })
	},
	"pinned": func(n *node, _ string) []string { return query(n, (*replica.Replica).Pinned) },
	"why":    func(n *node, path string) []string { return fields(n.why(path)) },
}

// check compares a view with the operands of a step. A patient check lets a second pass, and then up to two minutes
// until they agree.
func (n *node) check(s step, waits bool) {
	view, want, path := views[s.verb], expand(s.args), ""
	if s.verb == "why" {
		path, want = s.arg(0), want[1:]
	}
	if s.verb == "why" || s.verb == "status" {
		want = append(want, "...")
	}
	for begun := time.Now(); ; {
		if waits {
			time.Sleep(time.Second + time.Since(begun)/2)
		}
		wrong := "the daemon does not run"
		if n.daemon.serving {
			wrong = mismatch(view(n, path), want)
		}
		if wrong == "" || len(n.c.Faults) > 0 {
			n.c.note("%s: %s (holds)", n.name, s)
			return
		}
		if !waits || time.Since(begun) > agreeWithin {
			n.c.fail("unexpected", "%s: %s: %.1500s", n.name, s, wrong)
			return
		}
	}
}

// mismatch returns how a list differs from patterns, or "". Each pattern takes one word. "!PATTERN" must match none,
// and "..." allows more words.
func mismatch(got, want []string) string {
	for i, word := range got {
		got[i] = strings.ReplaceAll(conflictCopy(word), " ", "_")
	}
	slices.Sort(got)
	left := slices.Clone(got)
	for _, pattern := range want {
		pattern, negated := strings.CutPrefix(pattern, "!")
		switch i := slices.IndexFunc(left, func(word string) bool { return matches(pattern, word) }); {
		case pattern == "...", negated && i < 0:
		case negated:
			return "there is " + left[i]
		case i < 0:
			return fmt.Sprintf("%s is not in %v", pattern, left)
		default:
			left = slices.Delete(left, i, i+1)
		}
	}
	if len(left) > 0 && !slices.Contains(want, "...") {
		return fmt.Sprintf("there is also %v", left)
	}
	return ""
}

// conflictCopy shortens the name of a conflict copy in PATH or PATH=VALUE.
func conflictCopy(word string) string {
	path, _, _ := strings.Cut(word, "=")
	return conflictTag.ReplaceAllString(path, ".conflict") + word[len(path):]
}

// entries returns PATH=CONTENT for each file, PATH=@TARGET for each symlink, and PATH/ for each empty directory.
func (n *node) entries(l listing) (all []string) {
	parents := map[string]bool{"": true}
	for path := range l {
		dir, _ := merkle.SplitPath(path)
		parents[dir] = true
	}
	for path, f := range l {
		if !f.mode.IsDir() {
			all = append(all, path+"="+n.spell(f))
		} else if !parents[path] {
			all = append(all, path+"/")
		}
	}
	return all
}

func (n *node) spell(f file) string {
	if f.mode&fs.ModeSymlink != 0 {
		return "@" + f.content
	}
	return n.c.feature.spell(f.content)
}

// treePaths returns the live paths of the node's tree, or its tombstones.
func (n *node) treePaths(deleted bool) (paths []string) {
	page := query(n, func(r *replica.Replica, ctx context.Context) (control.TreePage, error) {
		return r.Tree(ctx, control.TreeQuery{Deleted: deleted})
	})
	for _, e := range page.Entries {
		if e.Path != "" && (e.Kind == "deleted") == deleted {
			paths = append(paths, e.Path)
		}
	}
	return paths
}

func (n *node) why(path string) control.Why {
	return query(n, func(r *replica.Replica, ctx context.Context) (control.Why, error) {
		return r.Why(ctx, control.WhyQuery{Path: path})
	})
}

// query asks the node's daemon a question that must not fail.
func query[T any](n *node, ask func(*replica.Replica, context.Context) (T, error)) (answer T) {
	d := n.daemon
	var err error
	d.on(func() { answer, err = ask(d.replica, d.ctx) })
	n.c.must(err)
	return answer
}

func wordsOf[T any](list []T, word func(T) string) (all []string) {
	for _, item := range list {
		all = append(all, word(item))
	}
	return all
}

// fields returns NAME=VALUE for each field of a value's JSON form, such as "peers.0.in_sync=true".
func fields(value any) (all []string) {
	text, _ := json.Marshal(value) // the types of package control have a JSON form
	var tree any
	_ = json.Unmarshal(text, &tree)
	var walk func(name string, value any)
	walk = func(name string, value any) {
		switch value := value.(type) {
		case map[string]any:
			for key, inner := range value {
				walk(name+"."+key, inner)
			}
		case []any:
			for i, inner := range value {
				walk(fmt.Sprint(name, ".", i), inner)
			}
		default:
			all = append(all, fmt.Sprint(name[1:], "=", value))
		}
	}
	walk("", tree)
	return all
}
