package folder

import (
	"fmt"
	"maps"
	"regexp"
	"slices"

	"resonate/internal/folder/ignore"
	"resonate/internal/folder/statefile"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// Patterns ignore more than they did up to 0.7: see ignore.Leniency. What was synced at the upgrade is *spared* those
// readings of the patterns of that time. It is recognised by its last name, so that it goes on syncing on all machines
// when its directory is renamed. That ends at a start when the folder has no such name.

// newCompanions matches the names of the lock, swap and backup files that 0.7 did not ignore with their owners.
var newCompanions = regexp.MustCompile(`^(?:\.~lock\.|~\$|\.#)|(?:\.~[^~]+~|\.save(?:\.[0-9]+)?|___jb_...___|\.sw[a-m])$`)

// A sparedName is a name that one pattern ignores only as it is written.
type sparedName struct {
	name, pattern string
	own           bool // the pattern is one of the machine's own
}

// sparedNames are the recorded names. The mutex of Rules guards them.
type sparedNames struct {
	stateList
	ownFile string // the source of the own patterns
	has     map[sparedName]bool
	areNew  bool // this start has recorded them
}

func openSparedNames(state string) (*sparedNames, error) {
	l := &sparedNames{file: statefile.SparedNames, ownFile: statefile.Ignore.Path(state), has: make(map[sparedName]bool)}
	var n sparedName
	return l, l.file.Scan(state, func() { l.has[n] = true }, &n.name, &n.pattern, &n.own)
}

func (l *sparedNames) lines() (lines []string) {
	for n := range l.has {
		lines = append(lines, fmt.Sprintf(l.file.Format, n.name, n.pattern, n.own))
	}
	return lines
}

// originalName returns the last name of a path, or of the file whose conflict copy it is.
func originalName(path string) string {
	if c, isCopy := reconcile.ParseCopy(path); isCopy {
		path = c.Path
	}
	_, name := merkle.SplitPath(path)
	return name
}

func (l *sparedNames) nameOf(path string, by ignore.Rule) sparedName {
	return sparedName{originalName(path), by.Pattern, by.Source == l.ownFile}
}

// covers reports whether the readings of a rule leave a path alone.
func (l *sparedNames) covers(path string, by ignore.Rule) bool {
	return len(l.has) > 0 && l.has[l.nameOf(path, by)]
}

// spareSynced records the spared names at the first start. Later it forgets those that have left the tree.
func (s *Rules) spareSynced(tree *merkle.Tree) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.spared.file.Exists(s.state) {
		s.spared.prune(tree)
		return
	}
	var needed []sparedName
	s.spareInstead = func(path string, by ignore.Rule, how ignore.Leniency) bool {
		n := s.spared.nameOf(path, by)
		if how == ignore.Companion && !newCompanions.MatchString(n.name) {
			return false
		}
		needed = append(needed, n)
		return true
	}
	s.reload("")
	for path, e := range tree.All("") {
		if needed = nil; e.Live() && !s.ignored(path, e.IsDir()) {
			for _, n := range needed {
				s.spared.has[n] = true
			}
		}
	}
	s.spareInstead, s.spared.unsaved, s.spared.areNew = nil, true, true
	s.reload("")
}

// prune forgets the names that a tree lacks. An empty one is that of a new node, which has inherited them.
func (l *sparedNames) prune(tree *merkle.Tree) {
	if len(l.has) == 0 || !tree.HasLive("") {
		return
	}
	gone := make(map[string]bool)
	for n := range l.has {
		gone[n.name] = true
	}
	for path, e := range tree.All("") {
		if name := originalName(path); e.Live() {
			delete(gone, name)
			for _, owner := range appfiles.OwnersOf(name) {
				delete(gone, owner)
			}
		}
	}
	maps.DeleteFunc(l.has, func(n sparedName, _ bool) bool { return gone[n.name] })
	l.unsaved = len(gone) > 0
}

// notes returns a note for each pattern that spares names.
func (l *sparedNames) notes() (notes []RuleNote) {
	first := make(map[string]string)
	for n := range l.has {
		if name, ok := first[n.pattern]; n.pattern != stayRule.Pattern && (!ok || n.name < name) {
			first[n.pattern] = n.name
		}
	}
	for _, pattern := range slices.Sorted(maps.Keys(first)) {
		notes = append(notes, RuleNote{
			Path:  first[pattern],
			Cause: "it is still synced, like each name that the pattern " + pattern + " missed before an upgrade; a new pattern would ignore it",
		})
	}
	return notes
}
