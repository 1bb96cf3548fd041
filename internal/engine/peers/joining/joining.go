// Package joining keeps the files that a joining node brings from taking the names of the folder's files. Here "the
// folder" is the shared one, as the members have it. A join has these steps:
//
//  1. The node reads its disk, and then compares its tree with that of a member. It announces none of its own versions.
//  2. It applies the folder's rule files (rules.go), and asks which of its files are outdated (outdated.go).
//  3. It sorts its paths. A path that both sides have is contested. The others are announced.
//  4. Its version of a contested path stays withheld until the folder's has replaced it
//     (internal/reconcile/joinfiles.go). So do the paths below it, and the rest of its git repository or database.
//  5. The join ends when no path is contested.
//
// A node that is send-only, has the policy latest or joins through a store (store.go) only keeps its outdated files
// back. Its other files meet the folder's as in any conflict.
//
// The members decide nothing, so they may be of any release. If a version reaches them anyway, it is an ordinary
// conflict. Only the inviter's ID is stored: after a restart, a new comparison finds what is still contested.
package joining

import (
	"log/slog"
	"slices"

	"resonate/internal/engine/state/pathview"
	"resonate/internal/folder/statefile"
	"resonate/merkle"
	"resonate/pkg/appfiles"
	"resonate/pkg/appfiles/gitrepo"
	"resonate/syncproto"
)

// A Host is what a State needs of its replica.
type Host interface {
	pathview.Source
	// Reading reports whether the disk may have files that are not read yet.
	Reading() bool
	// IsMember reports whether a node is a member, and is not forgotten.
	IsMember(id merkle.NodeID) bool
	// IsConnected reports whether there is a session with a node.
	IsConnected(id merkle.NodeID) bool
	// Compare compares the tree with that of a node again, if that is connected.
	Compare(id merkle.NodeID)
	// Reveal is called when the shared folder's ignore rules are in effect here, just before this node shows its files.
	// It takes the entries that those rules ignore out of the tree.
	Reveal()
	// Found returns what the node has last found at a path. It is nil for a path that is missing, held or ignored.
	Found(path string) *merkle.Attributes
	// IsDisposable reports whether this node may be thrown away.
	IsDisposable() bool
	// Ask asks the connected members whether the shared folder has had the given files, and has replaced or deleted
	// them since. It later calls done in the loop, with an error if source gives no answer.
	Ask(source merkle.NodeID, files []File, done func([]Verdict, error))
	// SetAside takes paths out of the tree that the shared folder has replaced or deleted since this node's copy was
	// made. It holds the files in held for approval, and moves those in dropped to the history. A directory is removed
	// when it is empty. In both lists, a directory comes after its contents.
	SetAside(held, dropped []string)
	// Adopt makes e the synced version of a path that has its content, unless that has an unpublished change.
	Adopt(path string, e *merkle.Entry) bool
	// Announce announces paths that the join has kept from the peers so far. paths is in sorted order.
	Announce(paths []string)
}

// Config has the dependencies of a State.
type Config struct {
	Self  merkle.NodeID
	State string // the state directory
	Tree  *merkle.Tree
	Host  Host
	Log   *slog.Logger

	Yields   bool // all files of this node give way to the folder's, and not only the outdated ones
	SendOnly bool // no version of the folder arrives
}

// A Peer is a connected node, with what it has seen.
type Peer struct {
	ID   merkle.NodeID
	Seen merkle.Vector
}

// A State is the progress of a node's join. It belongs to the replica's loop. Outside a join, its methods do nothing.
type State struct {
	c Config
	join
}

type join struct {
	inviter merkle.NodeID // zero: the node is not joining

	comparing map[merkle.NodeID]*differences // the comparisons under way
	// first is the result of the last complete comparison with a member's tree. It is nil once the paths that both
	// sides have are known.
	first     *differences
	source    merkle.NodeID   // the peer of that comparison
	announced map[string]bool // the rule files announced since the session with source began
	answered  map[string]bool // differing paths at which the folder has nothing that would replace ours

	// sorted is true once it is known which paths both this node and the shared folder have. Until then, any path may
	// be one of them.
	sorted bool
	// contested has the paths that both sides have, and at which the shared folder's version has yet to replace this
	// node's.
	contested map[string]bool
	// outdated has this node's files that are old versions from the shared folder, and so are replaced without a
	// conflict copy.
	outdated map[string]File
	units    map[string]int // the number of contested paths in each repository or database
	// withheld has this node's paths that are not announced yet, because the shared folder's version may replace them
	// or a path that they depend on.
	withheld map[string]bool
	reviewAt int // the number of contested paths at which withheld is looked at again
}

// differences are the result of a comparison.
type differences struct {
	entries, subtrees []string // the paths at which the peer has other entries, and the directories that only it has
	rules             []string // the rule files among entries
	early             bool     // the comparison began before the disk was read
	// inquiry is the question to the members, after the comparison, about which of this node's files are old versions.
	// It is nil until they are asked.
	inquiry *inquiry
}

// New returns the state of a node that is not joining. Call Load next.
func New(c Config) *State { return &State{c: c} }

// Load resumes a join that the last run has not finished. If sends is false, it ends that join instead.
func (s *State) Load(sends bool) error {
	id, err := statefile.Joining.Read(s.c.State)
	switch {
	case id == nil:
		return err
	case !sends || len(id) != len(s.inviter):
		s.end()
	default:
		s.start(merkle.NodeID(id))
	}
	return nil
}

// Begin starts a join, durably. The node must never have had a session.
func (s *State) Begin(inviter merkle.NodeID) error {
	if err := statefile.Joining.Write(s.c.State, inviter[:]); err != nil {
		return err
	}
	s.start(inviter)
	return nil
}

func (s *State) start(inviter merkle.NodeID) {
	s.join = join{
		inviter: inviter, comparing: make(map[merkle.NodeID]*differences), answered: make(map[string]bool),
		contested: make(map[string]bool), units: make(map[string]int), withheld: make(map[string]bool),
		announced: make(map[string]bool), outdated: make(map[string]File),
	}
}

// end ends the join, and announces all that is still withheld.
func (s *State) end() {
	s.join = join{sorted: true, withheld: s.withheld}
	s.release()
	s.join = join{}
	if err := statefile.Joining.Remove(s.c.State); err != nil { // the next run ends it again
		s.c.Log.Warn("cannot save that the join is complete", "cause", err)
	}
}

// hasFolder reports whether a peer's tree represents the shared folder. The tree of another joining node does not.
func (s *State) hasFolder(p Peer) bool {
	return s.Active() && (p.ID == s.inviter || len(p.Seen) > 0 || !s.c.Host.IsMember(s.inviter))
}

// isOwn reports whether the version vector of e, which may be nil, contains only this node.
func (s *State) isOwn(e *merkle.Entry) bool {
	return e != nil && len(e.Version.Vector) == 1 && e.Version.Vector[0].Node == s.c.Self
}

// Connected notes that a session with a peer begins.
func (s *State) Connected(id merkle.NodeID) {
	if id == s.source || !s.c.Host.IsConnected(s.source) { // what the last session has announced may have been dropped
		s.first = nil
		clear(s.announced)
	}
}

// Comparing is called when a comparison with a peer's tree begins. It returns the directories with unpublished changes
// below them. These have to be compared name by name, even if the tree has nothing in them yet.
func (s *State) Comparing(id merkle.NodeID) map[string]bool {
	if !s.Active() {
		return nil
	}
	d := &differences{early: s.Sorting() && s.c.Host.Reading()}
	if s.comparing[id] = d; d.early {
		return nil
	}
	dirs := make(map[string]bool)
	for _, path := range slices.Collect(s.c.Host.Paths().With(pathview.Changed)) {
		markAbove(dirs, path)
	}
	return dirs
}

// Equal is called when a peer has the same tree. That ends the join, if the peer represents the folder.
func (s *State) Equal(p Peer) {
	if s.hasFolder(p) {
		s.end()
	}
}

// Compared takes the next part of a comparison with a peer's tree. whole is false if that has skipped some paths.
func (s *State) Compared(p Peer, found syncproto.Found, whole bool) {
	d := s.comparing[p.ID]
	if d == nil {
		return
	}
	d.entries, d.subtrees = append(d.entries, found.Entries...), append(d.subtrees, found.Subtrees...)
	if !found.Done {
		return
	}
	delete(s.comparing, p.ID)
	if !whole || !s.hasFolder(p) || p.ID != s.source && s.c.Host.IsConnected(s.source) {
		return
	}
	if s.source = p.ID; !s.sorted {
		s.first, d.rules = d, ruleFilesIn(d.entries)
		return
	}
	still := s.contestedIn(d) // the peer may have dropped a path before it has announced it
	for path := range s.contested {
		if !still[path] {
			s.settle(path)
		}
	}
	s.reviewAt = len(s.contested)
}

// contestedIn returns the differing paths at which a version of the folder may displace something of this node.
func (s *State) contestedIn(d *differences) map[string]bool {
	paths, differs, subtrees := make(map[string]bool), make(map[string]bool), make(map[string]bool)
	for _, path := range slices.Concat(d.entries, d.subtrees) {
		differs[path] = true
		if e := s.c.Tree.Get(path); s.isOwn(e) || e == nil && IsPackedRefs(path) {
			paths[path] = true
		}
	}
	for _, top := range d.subtrees { // what is here below it was read after the comparison
		subtrees[top] = true
		for path, e := range s.c.Tree.All(top) {
			if s.isOwn(e) {
				paths[path] = true
			}
		}
	}
	for _, path := range slices.Collect(s.c.Host.Paths().With(pathview.Changed)) {
		if s.c.Tree.Get(path) == nil && (differs[path] || isBelow(path, subtrees)) {
			paths[path] = true
		}
	}
	return paths
}

func isBelow(path string, dirs map[string]bool) bool {
	for dir, _ := merkle.SplitPath(path); dir != ""; dir, _ = merkle.SplitPath(dir) {
		if dirs[dir] {
			return true
		}
	}
	return false
}

// IsPackedRefs reports whether path is the list of packed refs of a git repository. It competes with the loose refs.
func IsPackedRefs(path string) bool {
	f, ok := gitrepo.Locate(path)
	return ok && path == merkle.Join(f.Dir, gitrepo.PackedRefsName)
}

// unitOf returns the repository or the database that path may belong to, or else path.
func unitOf(path string) string { return appfiles.Named(path).Root }

// Announced is called with each version that a peer announces. A deletion, or a version that descends from this node's,
// displaces nothing, so the join no longer waits for the shared folder's version of that path.
func (s *State) Announced(path string, theirs *merkle.Entry) {
	if s.Sorting() && isRuleFile(path) {
		s.announced[path] = true
	}
	switch {
	case !s.Active(), theirs.Live() && theirs.Version.Vector.Of(s.c.Self) == 0:
	case s.sorted:
		s.settle(path)
	default:
		s.answered[path] = true
	}
}

// Entering is called when e becomes the synced version of a path. Unless e is this node's own, the join then no longer
// waits for the shared folder's version of that path.
func (s *State) Entering(path string, e *merkle.Entry) {
	if len(s.contested) > 0 && !s.isOwn(e) {
		s.settle(path)
	}
}

func (s *State) settle(path string) {
	if s.contested[path] {
		delete(s.contested, path)
		s.units[unitOf(path)]--
	}
}

// Advance performs the steps of the join that are possible now. Call it in each turn of the loop.
func (s *State) Advance() {
	switch {
	case s.first == nil || s.c.Host.Reading():
	case !s.first.early && s.c.Yields && s.awaitsRules():
	case s.first.early && len(s.own())+s.c.Host.Paths().Count(pathview.Changed) > 0:
		s.first = nil
		s.c.Host.Compare(s.source)
	case s.inquire():
		s.sort()
	}
	switch {
	case !s.sorted:
	case len(s.contested) == 0:
		s.end()
	case len(s.contested) <= s.reviewAt: // not after each path, which would take quadratic time
		s.reviewAt = len(s.contested) / 2
		s.release()
	}
}

// own returns the paths whose entries are this node's.
func (s *State) own() (paths []string) {
	for path, e := range s.c.Tree.All("") {
		if s.isOwn(e) {
			paths = append(paths, path)
		}
	}
	return paths
}

// sort finds the paths at which the shared folder's versions have to replace this node's. It also adds all of this
// node's paths to withheld, so that release announces the unaffected ones: no comparison has shown them to the peers.
func (s *State) sort() {
	s.c.Host.Reveal()
	s.setAsideOutdated(s.first.inquiry)
	contested := s.contestedIn(s.first)
	for _, path := range s.own() {
		if s.withheld[path] = true; s.c.Host.Paths().Flags(path).Any(pathview.Incoming) { // it may be newer than the comparison
			contested[path] = true
		}
	}
	for path := range contested {
		if _, outdated := s.outdated[path]; !s.answered[path] && (s.c.Yields || outdated && !s.c.SendOnly) {
			s.contested[path] = true
			s.units[unitOf(path)]++
		}
	}
	s.first, s.answered, s.announced, s.sorted, s.reviewAt = nil, nil, nil, true, len(s.contested)
}

// release announces those of this node's unannounced paths that no longer depend on a path which the shared folder's
// version has yet to replace.
func (s *State) release() {
	var free []string
	for path := range s.withheld {
		if !s.isOwn(s.c.Tree.Get(path)) {
			delete(s.withheld, path)
		} else if !s.waits(path) {
			delete(s.withheld, path)
			free = append(free, path)
		}
	}
	if slices.Sort(free); len(free) > 0 {
		s.c.Host.Announce(free)
	}
}

// waits reports whether path must stay unannounced, because the shared folder's version may yet replace the path
// itself, a directory above it, or a file of the same repository or database.
func (s *State) waits(path string) bool {
	return !s.sorted || s.units[unitOf(path)] > 0 || isBelow(path, s.contested)
}

// Withholds reports whether the synced version of a path must not be announced yet. If so, it is announced later.
func (s *State) Withholds(path string) bool {
	if !s.Active() || !s.isOwn(s.c.Tree.Get(path)) || !s.waits(path) {
		return false
	}
	s.withheld[path] = true
	return true
}

// Active reports whether a join is under way.
func (s *State) Active() bool { return !s.inviter.IsZero() }

// Sorting reports whether a join is under way, and has yet to find out which paths both this node and the shared folder
// have.
func (s *State) Sorting() bool { return s.Active() && !s.sorted }

// Contested reports whether the folder has, or may have, a version of a path that displaces something of this node.
func (s *State) Contested(path string) bool { return s.Sorting() || s.contested[path] }

// Yields reports whether the synced version of a path is this node's, and gives way to the folder's.
func (s *State) Yields(path string) bool { return s.Contested(path) && s.isOwn(s.c.Tree.Get(path)) }

// OnlyHere reports whether a path exists in this node's own version, and the shared folder is not known to have a
// version that will replace it.
func (s *State) OnlyHere(path string) bool {
	e := s.c.Tree.Get(path)
	return e.Live() && s.isOwn(e) && !s.contested[path]
}
