package folder

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"io/fs"
	"iter"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"resonate/internal/control"
	"resonate/internal/folder/ignore"
	"resonate/internal/folder/ignore/gitignore"
	"resonate/internal/folder/ignore/lastrules"
	"resonate/internal/folder/ignore/worktree"
	"resonate/internal/folder/migrate"
	"resonate/internal/folder/statefile"
	"resonate/merkle"
	"resonate/pkg/appfiles/gitrepo"
	"resonate/pkg/fs/safefs"
	"resonate/pkg/text/textfile"
	"resonate/syncproto/sshconn"
)

// errTooLong means that a rule file exceeds ignore.MaxSize.
var errTooLong = errors.New("longer than 1 MiB")

// errLinked means that a rule file is a link. Its target may be missing or different on other machines.
var errLinked = errors.New("it is a symbolic link")

// errSparse means that a sparse checkout has left out a .gitignore whose patterns are not known.
var errSparse = errors.New("a sparse checkout has left it out")

// ErrBeingWritten means that a program is saving a rule file, which may be empty for a moment.
var ErrBeingWritten = errors.New("it is being written")

// Rules are the ignore rules in effect. They read a directory's rule file when any caller first asks about a path in
// it. So the watcher, the scans and the folder's owner all use the same rules from the start. After that only the owner
// has the file read again, by Refresh, and acts on the changes. Rules are safe for concurrent use.
type Rules struct {
	migration *migrate.Plan // of the state directory; the rules are read through it

	root  *safefs.Root
	state string // the state directory
	path  string // the file of the machine's own patterns

	device    uint64       // of the folder
	opened    time.Time    // a file that has changed since then was watched
	copyCalls atomic.Int32 // see updateCopy

	mu      sync.Mutex
	mounts  map[string]bool // mount points of other file systems; everything in them is ignored
	links   map[string]bool // those of mounts that are links: see NoteLink
	matcher *ignore.Matcher
	ours    ownPaths
	bins    desktopTrashes
	deepest map[string]bool // directories at MaxDepth about whose contents a caller has asked
	own     []string        // the lines of that file
	ownErr  error           // why that file is invalid, or nil; own then ignores everything. It never changes

	shared, git *ruleFiles // the .resonateignore and .gitignore files
	usesGit     bool       // the latter count by default, or one of the former was seen to include them
	layer       *gitignore.Layer
	trees       *worktree.Set
	undecided   undecidedCount

	trashed      map[string]uint64 // the inodes of the paths that NoteTrashed, or the user, has decided on
	binds        *bindMounts
	seen         *ignoredPaths
	inodes       *ignoredInodes
	kept         bool            // a path was kept since the last SaveKept: see rules_sticky.go
	otherCase    map[string]bool // paths that a pattern has matched in another letter case, whether they exist or not
	spared       *sparedNames
	spareInstead ignore.ExemptFunc // if not nil, it stands in for spares during one question

	choice      choice // the selected directories: see selection.go
	savedChoice []byte // what its file holds
}

// ruleFiles are the rule files of one name. The callers of their methods hold the mutex.
type ruleFiles struct {
	*Rules
	name    string
	files   map[string]*ignore.File // by directory, where there is one
	unread  map[string]bool         // directories that are fully ignored because their rule file is invalid, or was never readable
	invalid map[string]invalidFile  // by directory: see rulesinvalid.go
	blocked map[uint64]bool         // the inodes of directories that were unread, until refresh has told the owner; Forget keeps them
	saves   map[string]ruleSave     // by directory: see unsettled
	last    *lastrules.Store
	missing map[string]bool         // directories whose rules are from last
	edited  map[string]*ignore.File // by directory: the rules before a change that refresh has yet to follow
	pinned  *string                 // the directory that refresh is working on: load must not read its file
}

func (s *Rules) openKind(name string, lastFile *statefile.File) (*ruleFiles, error) {
	last, err := lastrules.Open(s.root, s.state, lastFile)
	return &ruleFiles{
		Rules: s, name: name, last: last, files: make(map[string]*ignore.File),
		unread: make(map[string]bool), saves: make(map[string]ruleSave), missing: make(map[string]bool),
		edited: make(map[string]*ignore.File), invalid: make(map[string]invalidFile), blocked: make(map[uint64]bool),
	}, err
}

func (s *Rules) kinds() []*ruleFiles { return []*ruleFiles{s.shared, s.git} }

// kindOf returns the rule files that have the name of a file, or nil; and its directory.
func (s *Rules) kindOf(file string) (_ *ruleFiles, dir string) {
	dir, name := merkle.SplitPath(file)
	for _, kind := range s.kinds() {
		if name == kind.name {
			return kind, dir
		}
	}
	return nil, dir
}

// newRules reads the machine's own patterns. state is the node's state directory, and o names resonate's other
// directories.
func newRules(root *safefs.Root, state string, o Options) (*Rules, error) {
	info, err := root.Info()
	if err != nil {
		return nil, err
	}
	s := &Rules{root: root, device: info.Device, mounts: make(map[string]bool), state: state, path: statefile.Ignore.Path(state)}
	s.deepest, s.links, s.opened = make(map[string]bool), make(map[string]bool), time.Now()
	s.otherCase, s.trashed = make(map[string]bool), make(map[string]uint64)
	if s.shared, err = s.openKind(ignore.Name, statefile.RuleFiles); err != nil {
		return nil, err
	}
	if s.git, err = s.openKind(ignore.GitName, statefile.GitignoreFiles); err != nil {
		return nil, err
	}
	s.trees = worktree.NewSet(root, state)
	s.layer = gitignore.New(s.sharedIn, s.git.load, s.trees, s.spares)
	s.layer.ByDefault = GitCountsByDefault(root)
	s.usesGit = s.layer.ByDefault
	if s.binds, err = openBindMounts(root, state); err != nil {
		return nil, err
	}
	if s.migration, err = migrate.New(migrate.Node{State: state, Root: root, Allowed: Allowed}); err != nil {
		return nil, err
	}
	if s.seen, err = openIgnoredPaths(root, s.migration); err != nil {
		return nil, err
	}
	if s.inodes, err = openIgnoredInodes(root, state); err != nil {
		return nil, err
	}
	if s.spared, err = openSparedNames(state); err != nil {
		return nil, err
	}
	text, err := statefile.Ignore.Read(state)
	if err != nil {
		return nil, err
	}
	if text, s.ownErr = textfile.Decode(text); s.ownErr != nil {
		text = []byte("*")
	}
	for line := range bytes.Lines(textfile.Newlines(text)) {
		s.own = append(s.own, string(bytes.TrimSuffix(line, []byte("\n"))))
	}
	own, _ := ignore.ParseText(s.path, text) // they include nothing
	s.matcher = ignore.New(own, s.shared.load)
	s.ours = findOurs(root.Name(), o)
	s.bins = newDesktopTrashes(root.Name())
	s.matcher.Reserve(s.reserved)
	s.matcher.SetFallback(s.fallback)
	s.matcher.SetLastResort(s.lastResort)
	s.matcher.SetLister(s.namesIn)
	s.matcher.SetSpares(s.spares)
	return s, s.loadChoice()
}

// Ignored reports whether a path is ignored.
func (s *Rules) Ignored(path string, isDir bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ignored(path, isDir)
}

// ignored is Ignored for a caller that holds the mutex.
func (s *Rules) ignored(path string, isDir bool) bool {
	top, _ := cutAtDepth(path)
	if s.mountAbove(top) {
		return true
	}
	_, ignored := s.match(path, isDir)
	return ignored
}

// MayExclude reports whether any of some names in a directory may be ignored or unselected, or may hold rules. That is
// much faster than to ask about each.
func (s *Rules) MayExclude(dir string, names iter.Seq[string]) bool {
	for name := range names {
		if strings.Contains(name, programDir) || s.bins.is(dir, name) || dir == "" && isDriveDir(name) {
			return true
		}
	}
	return s.mayExcludeIn(dir)
}

func (s *Rules) mayExcludeIn(dir string) bool {
	selects := s.Selection().Names("")
	s.mu.Lock()
	defer s.mu.Unlock()
	anywhere := selects || s.anyMount() || len(s.seen.staying) > 0
	return anywhere || len(dir) >= MaxDepth || s.ours.mayDependOn(dir) || s.hasPatterns(dir)
}

func (s *Rules) anyMount() bool { return len(s.mounts)+len(s.binds.at) > 0 }

// mountAbove reports whether Mounted is true for path, or for a directory above it. The caller holds the mutex.
func (s *Rules) mountAbove(path string) bool {
	for ; s.anyMount() && path != ""; path, _ = merkle.SplitPath(path) {
		if s.mounts[path] || s.binds.displaced(path) {
			return true
		}
	}
	return false
}

// NoteMount records the device of a directory, and reports whether something was mounted or unmounted there.
func (s *Rules) NoteMount(dir string, device uint64) (news bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.binds.forgetIfPlain(dir)
	leftOut := device != s.device || s.binds.displaced(dir)
	if s.mounts[dir] == leftOut {
		return false
	}
	if !leftOut {
		delete(s.mounts, dir)
	} else {
		s.mounts[dir] = true
	}
	return true
}

// NoteLink records whether path is a link that is left out like a mount, and reports whether that has changed.
func (s *Rules) NoteLink(path string, is bool) (news bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.links[path] == is {
		return false
	}
	if is {
		s.links[path], s.mounts[path] = true, true
	} else {
		delete(s.links, path)
		delete(s.mounts, path)
	}
	return true
}

// Mounted reports whether dir is left out because of another file system, a bind mount, or a link (see NoteLink).
func (s *Rules) Mounted(dir string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mounts[dir] || s.binds.displaced(dir)
}

// Match is Ignored, and also returns the rule that decides. It does not consider mounts.
func (s *Rules) Match(path string, isDir bool) (ignore.Rule, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.match(path, isDir)
}

// load reads the rules of a directory for the matcher. It leaves errors for Refresh to report. If the file is
// unreadable and no earlier rules are known, as after a restart, load ignores everything beside the file.
func (s *ruleFiles) load(dir string) *ignore.File {
	if s.pinned != nil && *s.pinned == dir {
		return s.files[dir]
	}
	v, err := s.read(dir)
	file := v.file
	if errors.Is(err, ErrBeingWritten) || !s.isUnreadable(dir) && v.risks(s.files[dir]) {
		file = nil // Refresh decides when it applies
	}
	if file != nil {
		delete(s.unread, dir)
		s.remember(dir, file)
	} else if v.recorded && s.files[dir] == nil {
		file = s.recall(dir)
	}
	if err != nil && file == nil {
		file = s.block(dir, err)
	}
	if file != nil {
		s.set(dir, file)
	}
	return s.files[dir]
}

// block returns rules that ignore everything beside a rule file that is invalid or was never readable, and notes that.
// It returns nil if the file's last known rules apply. Those of a file that has gone, or that a link has replaced, do
// not.
func (s *ruleFiles) block(dir string, cause error) *ignore.File {
	path := merkle.Join(dir, s.name)
	if isInvalid(cause) {
		s.markUnread(dir, cause)
		return ignore.Everything(path)
	}
	if s.files[dir] != nil && !errors.Is(cause, errLinked) && (!s.isMissing(dir) || errors.Is(cause, ErrBeingWritten)) {
		return nil
	}
	if info, _ := s.root.Lstat(path); cause != errSparse && info.Kind != safefs.File && info.Kind != safefs.Symlink {
		return nil
	}
	s.markUnread(dir, nil)
	return ignore.Parse(path, []byte("*\n!/"+s.name+"\n"))
}

func (s *ruleFiles) set(dir string, file *ignore.File) {
	s.files[dir] = file
	s.usesGit = s.usesGit || gitignore.IncludedBy(file)
}

// Unread reports whether a path is ignored by a rule file that is invalid or was never readable, and not by a pattern.
func (s *Rules) Unread(path string) bool {
	rule, ignored := s.Match(path, true)
	return ignored && (s.isOwnInvalid(rule) || s.IsUnreadFile(rule.Source))
}

// RulesProblem returns the cause and the remedy that the user sees for an error of a rule file.
func RulesProblem(err error) (cause, remedy string) {
	if errors.Is(err, ErrBeingWritten) {
		return UnusableRules + "a program has it open for writing", "close it in that program; until then, nothing in its directory is synced"
	}
	if errors.Is(err, ignore.ErrInclude) {
		return err.Error(), "replace that line by the patterns themselves, or put a space after its #; the other lines apply"
	}
	if errors.Is(err, errLinked) {
		return UnusableRules + err.Error(), "make it a regular file; until then, nothing in its directory is synced. " +
			"To use .gitignore files, write this line into a " + ignore.Name + ": " + ignore.IncludeGit
	}
	if isInvalid(err) {
		return UnusableRules + err.Error(), invalidRemedy(err)
	}
	return UnusableRules + err.Error(),
		"make it a readable, regular file of at most 1 MiB; until then its last known rules apply, or else nothing in its directory is synced"
}

// read parses a directory's rule file. It returns rules even with ignore.ErrInclude or ErrBeingWritten.
// A directory that is resonate's own as a whole has no rules of its own.
func (s *ruleFiles) read(dir string) (v ruleVersion, _ error) {
	if s == s.shared { // these rules come first, so git's need not look again
		if all := s.ours.wholeDirRule(s.root, dir); all != nil {
			return ruleVersion{file: all}, nil
		}
	}
	path := merkle.Join(dir, s.name)
	f, err := s.root.Open(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) && s.isLink(path) {
		return v, errLinked
	}
	if Absent(err) && s.isSparse(dir) {
		if _, known := s.last.Find(dir); !known {
			return v, errSparse
		}
	}
	if Absent(err) || errors.Is(err, safefs.ErrNotRegular) {
		last, recorded := s.last.Find(dir)
		if !utf8.ValidString(last.Text) {
			return ruleVersion{absent: true}, errKeptInvalid
		}
		justGone := s.files[dir].Source() == path && !s.isMissing(dir) // editors and git remove it before they write it
		return ruleVersion{absent: true, recorded: recorded, maybePartial: justGone}, nil
	}
	if err != nil {
		return v, err
	}
	defer f.Close()
	if v.info, err = f.Stat(); err != nil {
		return v, err
	}
	if v.info.Size > ignore.MaxSize {
		return v, errTooLong
	}
	text, err := io.ReadAll(io.LimitReader(f, ignore.MaxSize+1))
	if err != nil {
		return v, err
	}
	busy, certain := s.root.Writers(f)
	after, err := f.Stat()
	busy = busy || err != nil || after != v.info
	file, badLine := ignore.Read(path, text)
	if v.invalid = isInvalid(badLine); v.invalid {
		return v, badLine
	}
	if v.file, err = s.withCopies(dir, file); err != nil {
		return v, err
	}
	if v.maybePartial = busy || !certain; busy {
		return v, ErrBeingWritten
	}
	return v, badLine
}

// isSparse reports whether a directory exists, and a sparse checkout has left out its rule file.
func (s *ruleFiles) isSparse(dir string) bool {
	return s == s.git && s.trees.LeavesOut(merkle.Join(dir, s.name)) && s.seen.exists(cmp.Or(dir, "."))
}

// namesIn returns the names in a directory on the disk.
func (s *Rules) namesIn(dir string) (names []string) {
	entries, _ := s.root.ReadDir(cmp.Or(dir, ".")) // a scan reports one that cannot be read
	for _, e := range entries {
		names = append(names, e.Name)
	}
	return names
}

func (s *Rules) isLink(path string) bool {
	info, err := s.root.Lstat(path)
	return err == nil && info.Kind == safefs.Symlink
}

// rulesDependOn reports whether a file of that name affects the rules of its directory.
func rulesDependOn(name string) bool {
	return HoldsRules(name) || name == StateDir || name == sshconn.TrustedKeys
}

// MayDiffer reports whether the rules of a directory must be read again, given the names in it. They must if a file
// there affects them, or did before.
func (s *Rules) MayDiffer(dir string, names map[string]bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.usesGit && (names[ignore.GitName] || names[gitrepo.DirName] || s.git.files[dir] != nil) {
		return true
	}
	return dir == "" && s.ownErr != nil || names[ignore.Name] || names[sshconn.TrustedKeys] || s.shared.files[dir] != nil || names[StateDir] && dir != ""
}

// A change is the occasion for reading rules again.
type change struct {
	stickyRules
	written string // the file that resonate itself has just replaced or removed, or ""
}

// isLocal reports whether a program on this machine has changed a file.
func (c change) isLocal(file string) bool {
	info, err := c.root.Lstat(file)
	if err != nil {
		return c.written == "" && c.known.WasSynced(file) // a peer's move has taken the record along
	}
	return c.written == "" && !c.known.IsAsSynced(file, info)
}

// checkout reports whether v, which a program on this machine has written, ignores less than before because of git. It
// then returns the rules before that.
func (s *ruleFiles) checkout(dir string, v ruleVersion, c change) (before *ignore.File, ok bool) {
	before = s.lastKnown(dir)
	if earlier, loaded := s.edited[dir]; loaded && v.file.Keeps(before) { // load has read it first, as after a start
		before = earlier
	}
	if v.absent || v.file.Keeps(before) || before == nil && len(s.seen.below(dir)) == 0 {
		return nil, false
	}
	path := merkle.Join(dir, s.name)
	return before, s.trees.MayBeCheckout(worktree.Change{
		Path: path, Info: v.info, Before: c.known.SyncedMTime(path), Watched: v.info.CTime > s.opened.UnixNano(),
	})
}

func (s *ruleFiles) refresh(dir string, c change) (changed bool, err error) {
	if _, ignored := s.match(dir, true); dir != "" && ignored {
		return false, nil
	}
	path := merkle.Join(dir, s.name)
	s.matcher.Ignored(path, false) // loads the directory's rules
	s.pinned = &dir
	defer func() { s.pinned = nil }()
	v, err := s.read(dir)
	if _, name := merkle.SplitPath(c.written); isVersionOf(s.name, name) {
		v.maybePartial = false
	}
	if meanwhile := s.unsettled(dir, v); meanwhile != nil {
		return s.use(dir, meanwhile), ErrUnsettled
	}
	if err != nil && v.file == nil || errors.Is(err, ErrBeingWritten) {
		if all := s.block(dir, err); all != nil {
			changed = s.use(dir, all)
		}
		if v.invalid {
			s.noteAuthor(dir, c)
		}
		if err == errSparse { // a warning reports it: the tracked files still sync
			err = nil
		}
		return changed, err
	}
	wasUnread := s.unread[dir]
	local := c.isLocal(path) && (!v.absent || wasUnread) // a file may vanish although nobody wants its files sent
	if delete(s.saves, dir); wasUnread {
		delete(s.unread, dir)
		last := s.lastKnown(dir)
		if changed, s.edited[dir] = s.use(dir, last), last; last != nil || !c.known.IsMadeHere(path) {
			c.settle(dir) // nothing was recorded for that file, so these have lost other patterns meanwhile
		}
	}
	if local {
		if before, byGit := s.checkout(dir, v, c); byGit { // it counts like a peer's change
			local, changed = false, s.use(dir, before) || changed
		}
	}
	if v.absent {
		changed = s.keepOrDrop(dir) || changed
	} else {
		if !local && !v.file.Keeps(s.files[dir]) {
			c.noteAll(dir)
		}
		s.remember(dir, v.file)
		changed = s.use(dir, v.file) || changed
	}
	before, edited := s.edited[dir]
	switch delete(s.edited, dir); {
	case edited && local:
		changed = s.releaseEdited(s.seen.below(dir), dir, before, s.files[dir]) || changed
	case edited || changed:
		changed = c.settle(dir) || changed
	}
	s.endInvalid(dir, v.absent, c)
	// load may have put a change into effect first, as after a move. The owner has not acted on that yet.
	return s.unblock(dir) || changed || before != nil && !before.Equal(s.files[dir]), err
}

// use replaces the rules of a directory, and reports whether they have changed. The caller holds the mutex.
func (s *ruleFiles) use(dir string, file *ignore.File) bool {
	if s.files[dir].Equal(file) {
		return false
	}
	if file == nil {
		delete(s.files, dir)
	} else {
		s.set(dir, file)
	}
	s.reload(dir)
	return true
}

// reload has the rules of dir and of all below it loaded again when they are next needed. The caller holds the mutex.
func (s *Rules) reload(dir string) {
	s.matcher.Forget(dir)
	s.layer.Forget(dir)
	s.undecided.valid = false
}

// Forget drops what is known of a directory that is gone, and of all below.
func (s *Rules) Forget(dir string) {
	covers := Below(dir)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, kind := range s.kinds() {
		maps.DeleteFunc(kind.files, func(d string, _ *ignore.File) bool { return covers(d) })
		maps.DeleteFunc(kind.unread, func(d string, _ bool) bool { return covers(d) })
		maps.DeleteFunc(kind.invalid, func(d string, _ invalidFile) bool { return covers(d) })
		maps.DeleteFunc(kind.saves, func(d string, _ ruleSave) bool { return covers(d) })
		maps.DeleteFunc(kind.missing, func(d string, _ bool) bool { return covers(d) })
		maps.DeleteFunc(kind.edited, func(d string, _ *ignore.File) bool { return covers(d) })
	}
	maps.DeleteFunc(s.mounts, func(d string, _ bool) bool { return covers(d) })
	maps.DeleteFunc(s.links, func(d string, _ bool) bool { return covers(d) })
	maps.DeleteFunc(s.deepest, func(d string, _ bool) bool { return covers(d) })
	s.reload(dir)
}

// NoteGone records that a path was found missing. It reports whether the mount point of a bind mount has gone with it.
func (s *Rules) NoteGone(path string) (hadBind bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.seen.noteGone(path)
	delete(s.trashed, path)
	return s.binds.forgetBelow(path)
}

// Warnings returns the files of git that cannot be read, and the rule files with lines in another syntax.
func (s *Rules) Warnings() []control.Problem {
	return slices.Concat(s.gitWarnings(), s.syntaxWarnings())
}

// Holds reports whether a device is that of the folder.
func (s *Rules) Holds(device uint64) bool { return device == s.device }

// Reserve replaces the rule that recognises resonate's own paths. It is for tests, which simulate an earlier release.
func (s *Rules) Reserve(rule func(path, name string) *ignore.Rule) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.matcher.Reserve(rule)
}
