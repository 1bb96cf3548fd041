package ignorefile

import (
	"context"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"resonate/internal/folder/ignore"
	"resonate/pkg/fs/safefs"
)

// An Override is a rule that keeps a pattern from having its effect on a path.
type Override struct {
	Pattern string `json:"pattern"`
	Path    string `json:"path"`           // the first that was found; it need not exist
	Ignored bool   `json:"ignored"`        // the rule ignores the path; otherwise it includes it
	Rule    string `json:"rule"`           // as it is written
	File    string `json:"file,omitempty"` // of the rule, in the folder; "" for this machine's own patterns
	Line    int    `json:"line"`           // in that file, or in the list of those patterns
}

// Cause says what the rule does. name makes a text safe to show.
func (o Override) Cause(name func(string) string) string {
	state, source := "synced", "this machine's patterns"
	if o.Ignored {
		state = "ignored"
	}
	if o.File != "" {
		source = name(o.File)
	}
	return fmt.Sprintf("%s is still %s, because of the rule %s in line %d of %s", name(o.Path), state, name(o.Rule), o.Line, source)
}

// A Goal is a pattern, and whether the paths that it matches should be ignored.
type Goal struct {
	Pattern string
	Ignored bool
}

// Adding returns the goals of a user who adds patterns.
func Adding(patterns []string) (goals []Goal) {
	for _, p := range patterns {
		goals = append(goals, Goal{p, !strings.HasPrefix(p, "!")})
	}
	return goals
}

// Removing returns the goals of a user who removes patterns.
func Removing(patterns []string) []Goal {
	goals := Adding(patterns)
	for i := range goals {
		goals[i].Ignored = !goals[i].Ignored
	}
	return goals
}

// Overrides returns the rules of a set that defeat the goals, each once for a goal. It tries an example of each
// pattern, because the path may exist only on a peer, and then the paths on the disk until ctx ends. A pattern of a
// later goal counts as an intended exception.
func Overrides(ctx context.Context, root *safefs.Root, s Set, goals []Goal) []Override {
	c := checker{rules: s.matcher(root), goals: goals}
	for i, w := range goals {
		c.matching = append(c.matching, ignore.New(parse("", positive(w.Pattern)), func(string) *ignore.File { return nil }))
		if strings.HasPrefix(w.Pattern, "!") {
			c.matching[i].SetSpares(ignore.ExactCase)
		}
		c.tryExample(root, i)
	}
	if len(goals) > 0 {
		walk(ctx, root, nil, func(path string, dir bool) bool {
			for i := range goals {
				if o, overridden := c.try(i, path, dir); overridden {
					c.add(o)
				}
			}
			return !c.rules.Ignored(path, dir)
		})
	}
	return c.found
}

// A checker collects overrides.
type checker struct {
	rules    *ignore.Matcher
	goals    []Goal
	matching []*ignore.Matcher // for each goal, its pattern alone
	found    []Override
}

// try returns the rule that defeats the goal i for a path, if there is one.
func (c *checker) try(i int, path string, dir bool) (_ Override, overridden bool) {
	w := c.goals[i]
	if !c.matching[i].Ignored(path, dir) {
		return Override{}, false
	}
	by, ignored := c.rules.Match(path, dir)
	if ignored == w.Ignored || by.Line == 0 {
		return Override{}, false
	}
	if !w.Ignored && !c.namesItself(i, path) {
		return Override{}, false // including a directory leaves the rules for its contents in effect
	}
	intended := by.Source == "" && slices.ContainsFunc(c.goals[i+1:], func(later Goal) bool { return later.Pattern == by.Pattern })
	return Override{w.Pattern, path, ignored, by.Pattern, by.Source, by.Line}, !intended
}

// namesItself reports whether the pattern of the goal i matches a path, and not a directory above it.
func (c *checker) namesItself(i int, name string) bool {
	parent := path.Dir(name)
	return parent == "." || !c.matching[i].Ignored(parent, true)
}

// tryExample tries a path that the pattern of the goal i matches. One that does not exist may be a file or a directory.
func (c *checker) tryExample(root *safefs.Root, i int) {
	name, onlyDir := strings.CutSuffix(example(c.goals[i].Pattern), "/")
	if !fs.ValidPath(name) || name == "." {
		return
	}
	info, err := root.Lstat(name)
	o, overridden := c.try(i, name, onlyDir || info.Kind == safefs.Dir)
	if err != nil && !onlyDir && overridden {
		_, overridden = c.try(i, name, true)
	}
	if overridden {
		c.add(o)
	}
}

func (c *checker) add(o Override) {
	if !slices.ContainsFunc(c.found, func(p Override) bool { return p.Pattern == o.Pattern && p.File == o.File && p.Line == o.Line }) {
		c.found = append(c.found, o)
	}
}

// positive returns a pattern that ignores what a pattern matches, negated or not.
func positive(pattern string) string {
	rest, negated := strings.CutPrefix(pattern, "!")
	if negated && (strings.HasPrefix(rest, "!") || strings.HasPrefix(rest, "#")) {
		return `\` + rest
	}
	return rest
}

var special = regexp.MustCompile(`\\.|\*+|\?|\[[^]]+]`)

// example returns a path that a pattern probably matches.
func example(pattern string) string {
	return special.ReplaceAllStringFunc(strings.TrimPrefix(positive(pattern), "/"), func(s string) string {
		switch s[0] {
		case '*':
			return "example"
		case '?':
			return "x"
		case '[':
			return s[1:2]
		}
		return s[1:]
	})
}
