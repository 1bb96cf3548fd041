package ignore

import (
	"cmp"
	"slices"
	"strings"

	"resonate/pkg/appfiles"
)

// A Matcher holds the rules of a folder. It loads a directory's rules when a path in it is first matched, and never for
// an ignored directory. It is not safe for concurrent use.
//
// If several rules match a path, a machine-local one wins, then the one in the deeper directory, and within a file the
// later line. But a negated machine-local rule that is an exception to another of them leaves the path to the rule
// files. Nothing below an ignored directory can be included again.
type Matcher struct {
	load     func(dir string) *File
	own      *File
	ignoring *File                               // own without the negated rules
	last     func(path string, isDir bool) *Rule // may be nil
	reserved func(path, name string) *Rule       // may be nil
	fallback func(path string, isDir bool) *Rule // may be nil
	list     func(dir string) []string           // may be nil
	spares   ExemptFunc                          // may be nil
	dirs     map[string]*directory
}

// A directory holds the rules that apply in one directory.
type directory struct {
	lists   []list          // of the rule files
	ignored *Rule           // the rule that ignores it or an ancestor
	kids    map[string]bool // paths of its cached subdirectories
}

// A list is a file's rules, and the length of the path prefix that leads to the file's directory.
type list struct {
	file *File
	skip int
}

// New returns a Matcher with the machine-local rules own. It calls load once for each directory ("" is the folder), and
// again after Forget. load returns nil if the directory has no rules.
func New(own *File, load func(dir string) *File) *Matcher {
	m := &Matcher{load: load, dirs: make(map[string]*directory)}
	m.SetOwn(own)
	return m
}

// WithFiles returns a Matcher like m that gets the rules of directories from load, without a fallback or last resort.
func (m *Matcher) WithFiles(load func(dir string) *File) *Matcher {
	like := *m
	like.load, like.last, like.fallback, like.dirs = load, nil, nil, make(map[string]*directory)
	return &like
}

// Reserve sets a function that is consulted first for each path, with the path's last element. If it returns a rule,
// the path is ignored, and no other rule can include it again. Call Reserve before the first Match.
func (m *Matcher) Reserve(is func(path, name string) *Rule) { m.reserved = is }

// SetFallback sets a function that is consulted for a path that no rule ignores, unless a negated rule spells out that
// very path. If it returns a rule, the path is ignored. Call SetFallback before the first Match.
func (m *Matcher) SetFallback(rule func(path string, isDir bool) *Rule) { m.fallback = rule }

// SetLastResort sets a function that is consulted for each path that nothing else ignores, even if a negated rule
// matches it. If it returns a rule, the path is ignored. Call SetLastResort before the first Match.
func (m *Matcher) SetLastResort(rule func(path string, isDir bool) *Rule) { m.last = rule }

// SetLister sets a function that returns the names in a directory. Without it, Word's shortened lock files are missed.
func (m *Matcher) SetLister(list func(dir string) []string) { m.list = list }

// SetSpares sets a function that limits the readings of patterns. Call SetSpares before the first Match.
func (m *Matcher) SetSpares(spares ExemptFunc) { m.spares = spares }

// SetOwn replaces the machine-local rules.
func (m *Matcher) SetOwn(own *File) {
	m.own, m.ignoring = own, new(File).Plus(own)
	clear(m.dirs)
}

// Own returns the machine-local rules.
func (m *Matcher) Own() *File { return m.own }

// Forget drops the cached rules of dir and everything below it, so that they are reloaded when next needed.
func (m *Matcher) Forget(dir string) {
	d := m.dirs[dir]
	if d == nil {
		return
	}
	for kid := range d.kids {
		m.Forget(kid)
	}
	delete(m.dirs, dir)
	if parent, _ := split(dir); dir != "" {
		delete(m.dirs[parent].kids, dir)
	}
}

// Match reports whether a path is ignored, and returns the deciding rule: the path's own, or that of its topmost
// ignored ancestor. A negated rule means that the path is not ignored. The zero Rule means that none matches.
//
// Unlike in git, a file is ignored if it is named like the SQLite journal, or an editor's lock, swap or backup file, of
// an ignored file, unless a rule of at least that rank includes it. It would reveal that file's name or content, and a
// journal would corrupt a peer's version.
func (m *Matcher) Match(path string, isDir bool) (by Rule, ignored bool) {
	dir, name := split(path)
	d := m.at(dir)
	if d.ignored != nil {
		return *d.ignored, true
	}
	if r := m.decides(d, path, name, isDir); r != nil {
		return *r, !r.Negated
	}
	return Rule{}, false
}

// Ignored is Match without the rule.
func (m *Matcher) Ignored(path string, isDir bool) bool {
	_, ignored := m.Match(path, isDir)
	return ignored
}

// HasRules reports whether any pattern applies in a directory, or that is ignored.
func (m *Matcher) HasRules(dir string) bool {
	d := m.at(dir)
	return d.ignored != nil || len(d.lists) > 0 || m.own.Len() > 0
}

// decides returns the deciding rule for a path in the directory d, or nil.
func (m *Matcher) decides(d *directory, path, name string, isDir bool) *Rule {
	r, rank := m.ruleFor(d, path, name, isDir)
	if r.ignores() {
		return r
	}
	if isDir {
		return cmp.Or(m.lastResort(path, isDir), r)
	}
	applies := func(by *Rule) bool { return m.spares == nil || !m.spares(path, *by, Companion) }
	for _, itsName := range m.ownersOf(path) {
		original := path[:len(path)-len(name)] + itsName
		if by, itsRank := m.ruleFor(d, original, itsName, false); by.ignores() && itsRank > rank && applies(by) {
			return by
		}
		if by := m.lastResort(original, false); by != nil && r == nil && applies(by) {
			return by
		}
	}
	return cmp.Or(m.lastResort(path, isDir), r)
}

// ownersOf returns the names of the files that the file at path may accompany.
func (m *Matcher) ownersOf(path string) []string {
	dir, name := split(path)
	owners := appfiles.OwnersOf(name)
	if owners == nil || m.list == nil {
		return owners
	}
	return append(owners, appfiles.ShortenedOwners(name, func() []string { return m.list(dir) })...)
}

func (r *Rule) ignores() bool { return r != nil && !r.Negated }

func (m *Matcher) lastResort(path string, isDir bool) *Rule {
	if m.last == nil {
		return nil
	}
	return m.last(path, isDir)
}

// The ranks of rules, from the lowest.
const (
	noRank = iota
	fallbackRank
	sharedRank
	ownRank
	reservedRank
)

// ruleFor returns the rule with the highest priority that matches a path in d itself, or nil.
func (m *Matcher) ruleFor(d *directory, path, name string, isDir bool) (_ *Rule, rank int) {
	if m.reserved != nil {
		if r := m.reserved(path, name); r != nil {
			return r, reservedRank
		}
	}
	q := query{rel: path, name: name, isDir: isDir, path: path, spares: m.spares}
	own := m.own.find(q)
	if own != nil && (!own.Negated || m.ignoring.find(q) == nil) {
		return &own.Rule, ownRank
	}
	r, rank := d.find(q), sharedRank
	if r == nil {
		r, rank = own, ownRank
		if own != nil && strings.HasSuffix(own.text, "/**") { // an exception for a directory includes no file's companions
			rank = noRank
		}
	}
	settled := r != nil && (!r.Negated || r.exact && !r.base)
	if !settled && m.fallback != nil {
		if by := m.fallback(path, isDir); by != nil {
			return by, fallbackRank
		}
	}
	if r == nil {
		return nil, noRank
	}
	return &r.Rule, rank
}

// find returns the pattern with the highest priority that matches a path in d, or nil.
func (d *directory) find(q query) *rule {
	for _, l := range slices.Backward(d.lists) {
		q.rel = q.path[l.skip:]
		if r := l.file.find(q); r != nil {
			return r
		}
	}
	return nil
}

// at returns the rules for the directory at path, loading them if necessary.
func (m *Matcher) at(path string) *directory {
	if d := m.dirs[path]; d != nil {
		return d
	}
	d := &directory{}
	skip := 0
	if path != "" {
		parent, name := split(path)
		above := m.at(parent)
		if above.ignored != nil {
			return above // nothing is cached below an ignored directory
		}
		if r := m.decides(above, path, name, true); r.ignores() {
			d.ignored = r
		}
		path = strings.Clone(path) // do not retain the longer string that it is a slice of
		if above.kids == nil {
			above.kids = make(map[string]bool)
		}
		above.kids[path] = true
		d.lists, skip = above.lists, len(path)+1
	}
	if d.ignored == nil {
		if file := m.load(path); file.Len() > 0 {
			d.lists = append(d.lists[:len(d.lists):len(d.lists)], list{file, skip})
		}
	}
	m.dirs[path] = d
	return d
}

// split cuts the last name off a path.
func split(path string) (dir, name string) {
	i := strings.LastIndexByte(path, '/')
	return path[:max(i, 0)], path[i+1:]
}
