package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/disk/unstorable"
	"resonate/internal/engine/inspect/check"
	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/folder"
	"resonate/internal/folder/historydir"
	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
	"resonate/pkg/text/quote"
)

// A PathState is the work in progress at a path.
type PathState struct {
	Next       string         // what the node does next for the path, or waits for
	Waits      []control.Wait // of the path, here and at the peers
	Problem    *control.Problem
	Held       *control.Held
	Incoming   []Incoming
	Unstorable *unstorable.NameConflict // why this disk cannot store it; nil: it can

	Sends         bool // the node is not receive-only
	Scanned       bool // the first scan has ended
	Unpublished   bool // it has a local change that no peer knows
	Unsent        bool // that change is being published
	Arriving      bool // a peer's version is on its way in
	DeletePending bool // a peer has deleted the directory, and it is not empty yet
}

// An Incoming is a peer's version on its way in.
type Incoming struct {
	Entry *merkle.Entry
	From  []*session.Peer
	Since time.Time
	Waits string // for what
}

// Why explains the state of a path. It leaves out the count of kept versions, which CountKept adds. The peers in ask
// know the synced version, and only they can tell whether they store it.
func (r *Reporter) Why(path string, s *PathState) (w control.Why, ask []*session.Peer) {
	w = control.Why{Path: path, Ignored: r.IgnoreRule(path), Problem: s.Problem, Next: s.Next, Waits: s.Waits, Held: s.Held}
	e, rec := r.catalog.Tree.Get(path), r.catalog.Record(path)
	if w.Ignored == notSelected && e != nil && r.catalog.Presence(path) != catalog.Unselected {
		w.Ignored = "" // it was deleted, or is absent for another reason
	}
	w.Synced = r.synced(path, e)
	if rec != nil && rec.Disk().Kind != 0 {
		w.Recorded = seenOf(rec.Disk())
		w.Recorded.Suspect = rec.Suspect
	}
	found := r.findNow(path, &w)
	for _, in := range s.Incoming {
		w.Incoming = append(w.Incoming, r.pendingOf(in))
	}
	if e != nil {
		w.Peers, ask = r.whoHas(path, e, s.Incoming)
	}
	for i, p := range w.Peers {
		if at := slices.IndexFunc(s.Waits, func(wait control.Wait) bool { return wait.NodeID == p.ID }); at >= 0 && !p.Knows {
			w.Peers[i].Has, w.Peers[i].Cause = "no", "the change waits there: "+s.Waits[at].Cause
		}
	}
	w.Known = e != nil || len(w.Incoming) > 0 || s.Unpublished
	r.judge(&w, e, found, s)
	return w, ask
}

// CountKept counts the versions of the path of w in the history. Any goroutine may call it.
func (r *Reporter) CountKept(w *control.Why) error {
	dir, name := merkle.SplitPath(w.Path)
	short := merkle.Join(dir, historydir.KeptName(name))
	return r.history.KeptNamed(dir, func(path string) bool { return path == w.Path || path == short }, func(control.HistoryVersion) error {
		w.Kept++
		return nil
	})
}

// findNow stats path, and describes the result in w.
func (r *Reporter) findNow(path string, w *control.Why) safefs.Info {
	info, err := r.folder.Root.Lstat(path)
	if err != nil {
		if !folder.Absent(err) {
			w.FoundFail = err.Error()
		}
		return safefs.Info{}
	}
	w.Found = seenOf(folder.DiskOf(info))
	w.Found.Kind = info.Kind.String()
	if info.Kind == safefs.Symlink {
		w.Found.Kind = merkle.Symlink.String()
		w.Found.Target, _ = r.folder.Root.Readlink(path)
	}
	return info
}

func seenOf(d index.Disk) *control.Seen {
	return &control.Seen{Kind: d.Kind.String(), Mode: catalog.Octal(d.Mode), Size: d.Size, MTime: time.Unix(0, d.MTime), Inode: d.Inode}
}

// LeftBehindCause explains a directory that has only ignored files left.
const LeftBehindCause = "deleted on another machine, but kept here for the ignored files in it"

// The cause and remedy for a file that is withheld.
const (
	WithheldCause  = "its newest version is not sent to this machine: a machine that has it ignores it"
	WithheldRemedy = "to get it, remove the pattern there, or connect another machine that has it"
)

// judge sets the state of a path, with its cause and remedy.
func (r *Reporter) judge(w *control.Why, e *merkle.Entry, found safefs.Info, s *PathState) {
	say := func(state, cause, remedy string) { w.State, w.Cause, w.Remedy = state, cause, remedy }
	presence := r.catalog.Presence(w.Path)
	mayBeDir := found.Kind == safefs.Dir || found.Kind == 0
	stays := r.folder.Rules.WhyStays(w.Path, mayBeDir)
	invalid := r.folder.Rules.InvalidFor(w.Path, mayBeDir)
	dir, _ := merkle.SplitPath(w.Path)
	switch {
	case folder.IsOurs(w.Path) && strings.HasPrefix(w.Path, folder.TmpDir+"/"):
		say("own", "one of resonate's temporary files, which are never synced", "")
	case folder.IsOurs(w.Path):
		say("own", "reserved for resonate: nothing below "+folder.StateDir+" is ever synced", "")
	case r.folder.Rules.IsPrivate(w.Path):
		say("own", "resonate's keys, state or settings, of this or another user: never synced", "")
	case r.folder.Rules.Synced(w.Path) != "":
		say("ignored", r.folder.Rules.Synced(w.Path)+" is "+ownFolder, ownFolderRemedy+quote.ShellPath(r.folder.Rules.Synced(w.Path)))
	case r.folder.Rules.IsTooDeep(w.Path):
		say("ignored", folder.TooDeepCause, folder.TooDeepRemedy)
	case r.folder.Rules.InTrash(w.Path):
		say("ignored", folder.TrashCause, "")
	case folder.InDriveDir(w.Path):
		say("ignored", "Windows or macOS keeps this directory for itself at the top of a drive: never synced", "")
	case w.Ignored == notSelected:
		say("ignored", control.NotSelectedCause, selectRemedy(w.Path, e))
	case invalid != nil:
		say("ignored", "ignored because of "+invalid.Path+": "+invalid.Cause, invalid.Remedy)
		w.Next = "it waits for the repair of that file"
	case stays != "":
		say("ignored", stays, "")
	case w.Ignored != "" && s.Sends && r.folder.Marker.Folder.Shared && r.folder.Rules.IsUndecided(w.Path, mayBeDir):
		say("ignored", "ignored by the rule "+w.Ignored, folder.GitAnswers(r.folder.Root.Name()))
		w.Next = "it stays on this machine until you decide whether .gitignore files count"
	case w.Ignored != "":
		say("ignored", "ignored by the rule "+w.Ignored, "")
	case w.Problem == nil && r.catalog.IsLeftBehind(w.Path):
		say("ignored", LeftBehindCause, "")
	case found.Kind != 0 && catalog.IsRuleFile(w.Path) && r.catalog.IsLeftBehind(dir):
		say("ignored", "its directory was "+LeftBehindCause, "")
	case found.Kind != 0 && r.catalog.Clash(w.Path) != "":
		say("not synced", catalog.ClashCause, catalog.ClashRemedy)
	case w.Held != nil:
		say("held", w.Held.Cause, w.Held.Remedy)
	case s.Unstorable != nil:
		say("not here", s.Unstorable.Cause(), s.Unstorable.Remedy())
	case w.Problem != nil:
		say("not synced", w.Problem.Cause, w.Problem.Remedy)
	case s.Unsent:
		say("changed", "changed here: "+w.Next, "")
	case s.Arriving:
		say("incoming", "a peer has another version: "+w.Next, "")
	case presence == catalog.Withheld:
		say("not here", WithheldCause, WithheldRemedy)
	case presence == catalog.Evicted:
		say("elsewhere", "it is not downloaded: it is fetched when it is read in the mount", "to keep it downloaded: resonate pin")
	case presence == catalog.Missing && found.Kind == 0:
		say("not here", "the synced version has not been downloaded", "if that does not change: resonate check -repair")
	case presence == catalog.NoVersion:
		r.judgeNothing(w, e, found, s, say)
	case !sameSeen(w.Recorded, w.Found):
		say("changed", "the file on disk differs from the index: the change will be detected soon", "if it is not: resonate check -repair")
	default:
		say("agreed", "the file on disk matches the synced version", "")
	}
}

// judgeNothing is judge for a path without a live entry.
func (r *Reporter) judgeNothing(w *control.Why, e *merkle.Entry, found safefs.Info, s *PathState, say func(state, cause, remedy string)) {
	link := r.linkAbove(w.Path)
	switch {
	case found.Kind == safefs.Other:
		say("not synced", "sockets, pipes and devices are not synced", "")
	case found.Kind != 0 && !s.Scanned:
		say("unknown", "it exists, but the folder scan has not reached it yet", "try again later")
	case found.Kind != 0 && s.DeletePending:
		say("incoming", "deleted by a peer; it is removed when it is empty", "")
	case found.Kind != 0:
		say("unknown", "it exists, but has not been detected yet", "try again in a moment; if that does not help: resonate check -repair")
	case w.FoundFail != "":
		say("not synced", w.FoundFail, check.MakeReadable)
	case e != nil:
		say("deleted", "deleted by "+strings.TrimSpace(e.Version.Author.Short()+" "+w.Synced.Author.Name), "list its earlier versions, here and on the peers, with: resonate history")
	case link != "":
		say("not synced", link+" in its path is not a directory: the target of a symlink is not part of the folder", "")
	default:
		say("unknown", "it does not exist, and is not in the index", "")
	}
}

// linkAbove returns the first path above path that is not a directory, or "" if there is none.
func (r *Reporter) linkAbove(path string) string {
	for i := range len(path) {
		if path[i] != '/' {
			continue
		}
		info, err := r.folder.Root.Lstat(path[:i])
		if err != nil {
			return ""
		}
		if info.Kind != safefs.Dir {
			return path[:i]
		}
	}
	return ""
}

// sameSeen reports whether a file matches its record. A directory's size and mtime change with its contents.
func sameSeen(recorded, found *control.Seen) bool {
	if recorded == nil || found == nil {
		return recorded == found
	}
	if recorded.Kind != found.Kind || recorded.Kind == merkle.Dir.String() {
		return recorded.Kind == found.Kind && recorded.Mode == found.Mode
	}
	return recorded.Mode == found.Mode && recorded.Inode == found.Inode && recorded.Size == found.Size && recorded.MTime.Equal(found.MTime)
}

// synced describes an entry, or returns nil for nil.
func (r *Reporter) synced(path string, e *merkle.Entry) *control.SyncedEntry {
	if e == nil {
		return nil
	}
	t, v := r.catalog.Describe(path, e), e.Version
	a := &control.SyncedEntry{
		Kind: t.Kind, Mode: t.Mode, Size: t.Size, MTime: t.MTime, Hash: t.Hash, Target: t.Target, Below: t.Below,
		Owner: e.Owner, Entry: e.Hash().String(), Token: "0",
		Author: r.stampOf(v.Author, v.Stamp), Content: r.stampOf(v.Origin().Node, v.Origin().Stamp),
	}
	if !e.Link.IsZero() {
		a.Link = e.Link.String()
	}
	if v.Token != (merkle.Token{}) {
		a.Token = fmt.Sprintf("%d.%d", v.Token.Generation, v.Token.Index)
	}
	for _, x := range e.Xattrs {
		a.Xattrs = append(a.Xattrs, x.Name)
	}
	for _, c := range v.Vector {
		a.Vector = append(a.Vector, r.stampOf(c.Node, c.Stamp))
	}
	if rec := r.catalog.Record(path); rec != nil && rec.DirMTime() != 0 {
		a.Hint = catalog.TimeOf(rec.DirMTime())
	}
	return a
}

func (r *Reporter) stampOf(n merkle.NodeID, s merkle.Stamp) control.StampOf {
	return control.StampOf{Node: n.String(), Name: r.sessions.MemberName(n), Stamp: uint64(s), Time: time.UnixMicro(int64(s))}
}

// whoHas reports for each peer and each absent member whether its tree has exactly the version e of path.
func (r *Reporter) whoHas(path string, e *merkle.Entry, incoming []Incoming) (out []control.PeerHas, ask []*session.Peer) {
	out = []control.PeerHas{}
	for _, n := range merkle.SortedNodes(r.sessions.Peers()) {
		p := r.sessions.Peers()[n]
		has, cause := r.sessions.PeerHas(p, path, e)
		if slices.ContainsFunc(incoming, func(in Incoming) bool { return slices.Contains(in.From, p) }) {
			has, cause = "no", "it has another version, which is being received"
		}
		knows := has == "yes"
		if knows && e.Live() {
			ask, has, cause = append(ask, p), "not known", "it knows this version, and was not asked whether it stores it"
		}
		out = append(out, control.PeerHas{ID: n.String(), Name: p.Label(), Connected: true, Has: has, Cause: cause, Knows: knows})
	}
	for _, n := range merkle.SortedNodes(r.sessions.SeenByMembers()) {
		if r.sessions.Peers()[n] != nil || n == r.folder.Marker.Node {
			continue
		}
		h := control.PeerHas{ID: n.String(), Name: r.sessions.MemberName(n), Has: "not known", Cause: r.sessions.Outdated.WhyAbsent(n) + "; at last contact it had not seen this version"}
		if n == e.Version.Author || r.sessions.SeenByMembers()[n].Covers(e.Version.Vector) {
			h.Seen = !e.Live() || !r.catalog.IsOwnChange(path, e) || !r.catalog.IsUndelivered(path, e)
			h.Cause = r.sessions.Outdated.WhyAbsent(n) + "; at last contact it had seen this version, or a later one"
		}
		out = append(out, h)
	}
	return out, ask
}

// pendingOf describes a version on its way in.
func (r *Reporter) pendingOf(in Incoming) control.Pending {
	e := in.Entry
	p := control.Pending{
		Kind: e.Kind.String(), Size: e.Size, Author: r.stampOf(e.Version.Author, e.Version.Stamp), From: []string{}, Since: in.Since,
		Waits: in.Waits,
	}
	if e.Kind == merkle.File {
		p.Hash = e.Content.String()
	}
	for _, from := range in.From {
		if name := from.ID.String(); !slices.Contains(p.From, name) {
			p.From = append(p.From, name)
		}
	}
	return p
}

// FileVersion returns an entry as scripts see it, or nil for nil.
func (r *Reporter) FileVersion(e *merkle.Entry) *control.FileVersion {
	if e == nil {
		return nil
	}
	v := e.Version
	by := r.stampOf(v.Author, v.Stamp)
	out := &control.FileVersion{
		Kind: e.Kind.String(), Size: e.Size, Node: by.Node, Name: cmp.Or(by.Name, r.sessions.MemberName(v.Author)), Stamp: by.Stamp, Time: by.Time.UTC(),
	}
	if e.Kind == merkle.File {
		mtime := catalog.TimeOf(e.MTime).UTC()
		out.Hash, out.MTime = e.Content.String(), &mtime
	}
	if v.Token != (merkle.Token{}) {
		token := control.Token(v.Token)
		out.Token = &token
	}
	return out
}

// notSelected takes the place of a rule for an absent path outside the selection.
const notSelected = "not selected (resonate select)"

// selectRemedy says how to download a path that is not selected.
func selectRemedy(path string, e *merkle.Entry) string {
	if dir, _ := merkle.SplitPath(path); dir != "" && !e.IsDir() {
		path = dir
	}
	return "to download it, run at the top of the folder: resonate select add " + quote.ShellPath(path)
}

// IgnoreRule returns the rule that ignores path, with its file and line, or "" if there is none. It tries an absent
// path as a file, and then as a directory. Any goroutine may call it.
func (r *Reporter) IgnoreRule(path string) string {
	info, err := r.folder.Root.Lstat(path)
	rule, ignored := r.folder.Rules.Match(path, info.Kind == safefs.Dir)
	if !ignored && folder.Absent(err) {
		rule, ignored = r.folder.Rules.Match(path, true)
	}
	switch {
	case !ignored && folder.Absent(err) && r.folder.Rules.LeftOut(path, true):
		return notSelected
	case !ignored:
		return ""
	}
	return fmt.Sprintf("%s (%s, line %d)", rule.Pattern, rule.Source, rule.Line)
}
