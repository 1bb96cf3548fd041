package replica

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"resonate/beneath"
	"resonate/control"
	"resonate/folder"
	"resonate/index"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/catalog"
	"resonate/replica/internal/session"
)

// Why implements control.Daemon.
func (r *Replica) Why(ctx context.Context, path string) (w control.Why, err error) {
	if path == "" {
		return w, fmt.Errorf("want a path inside the folder: %w", control.ErrBadArgument)
	}
	if err := catalog.CheckPath(path); err != nil {
		return w, err
	}
	if err := r.loop.Do(ctx, func() { w = r.why(path, time.Now()) }); err != nil {
		return w, err
	}
	dir, name := merkle.SplitPath(path)
	err = r.folder.KeptIn(dir, func(k control.Kept) error {
		if (k.Path == path || k.Path == merkle.Join(dir, folder.KeptName(name))) && k.Kind != merkle.Dir.String() {
			w.Kept++
		}
		return nil
	})
	return w, err
}

// why gathers what is known of path.
func (r *Replica) why(path string, now time.Time) control.Why {
	w := control.Why{Path: path, Ignored: r.ignoreRule(path), Problem: r.at(path).problem}
	e, rec := r.tree.Get(path), r.catalog.Record(path)
	w.Agreed = r.agreed(path, e)
	if rec != nil && rec.Disk().Kind != 0 {
		w.Recorded = seenOf(rec.Disk())
		w.Recorded.Suspect = rec.Suspect
	}
	found := r.findNow(path, &w)
	next := r.next(path, now)
	w.Next = next.String()
	if in := r.carrier(path); in != nil {
		w.Incoming = append(w.Incoming, r.pendingOf(in.bundle.version(path), "it arrives with its directory"))
	}
	for i, in := range r.at(path).incoming {
		waits := w.Next
		switch {
		case i > 0:
			waits = "an earlier version of the same path is applied first"
		case next.Left&unsent != 0:
			waits = "a local change is sent first"
		}
		w.Incoming = append(w.Incoming, r.pendingOf(in, waits))
	}
	if h := r.at(path).held; h != nil {
		item := h.item(path)
		w.Held = &item
	}
	if e != nil {
		w.Peers = r.whoHas(path, e)
	}
	w.Known = e != nil || len(w.Incoming) > 0 || r.at(path).is(unpublished)
	r.judge(&w, e, found, next.Left)
	return w
}

// findNow takes a fresh look at what stands at path.
func (r *Replica) findNow(path string, w *control.Why) beneath.Info {
	info, err := r.root.Lstat(path)
	if err != nil {
		if !folder.Absent(err) {
			w.FoundFail = err.Error()
		}
		return beneath.Info{}
	}
	w.Found = seenOf(folder.DiskOf(info))
	w.Found.Kind = info.Kind.String()
	if info.Kind == beneath.Symlink {
		w.Found.Kind = merkle.Symlink.String()
		w.Found.Target, _ = r.root.Readlink(path)
	}
	return info
}

func seenOf(d index.Disk) *control.Seen {
	return &control.Seen{Kind: d.Kind.String(), Mode: catalog.Octal(d.Mode), Size: d.Size, MTime: time.Unix(0, d.MTime), Inode: d.Inode}
}

// judge says in a word and a sentence how things stand.
func (r *Replica) judge(w *control.Why, e *merkle.Entry, found beneath.Info, left reconcile.Work) {
	say := func(state, cause, remedy string) { w.State, w.Cause, w.Remedy = state, cause, remedy }
	switch {
	case folder.IsOurs(w.Path) && strings.HasPrefix(w.Path, folder.TmpDir+"/"):
		say("own", "one of resonate's temporary files, which are never synced", "")
	case folder.IsOurs(w.Path):
		say("own", "reserved for resonate: nothing below "+folder.StateDir+" is ever synced", "")
	case r.rules.IsPrivate(w.Path):
		say("own", "resonate's keys, state or settings, of this or another user: never synced", "")
	case r.rules.Synced(w.Path) != "":
		say("ignored", r.rules.Synced(w.Path)+" is "+ownFolder, ownFolderRemedy+r.rules.Synced(w.Path))
	case w.Ignored != "":
		say("ignored", "ignored by the rule "+w.Ignored, "change the rule to sync it")
	case w.Held != nil:
		say("held", w.Held.Cause, w.Held.Remedy)
	case r.isShelved(w.Path):
		say("not here", r.shelf.Cause(w.Path), shelvedRemedy)
	case w.Problem != nil:
		say("not synced", w.Problem.Cause, w.Problem.Remedy)
	case left&unsent != 0:
		say("changed", "changed here: "+w.Next, "")
	case left&arriving != 0:
		say("incoming", "a peer has another version: "+w.Next, "")
	case r.isElsewhere(w.Path):
		say("elsewhere", "it is not downloaded: it is fetched when it is read in the mount", "to keep it downloaded: resonate pin")
	case !e.Live():
		r.judgeNothing(w, e, found, say)
	case !sameSeen(w.Recorded, w.Found):
		say("changed", "the file on disk differs from the index: the change will be detected soon", "if it is not: resonate check -repair")
	default:
		say("agreed", "the file on disk matches the synced version", "")
	}
}

// judgeNothing is judge where nothing live is agreed.
func (r *Replica) judgeNothing(w *control.Why, e *merkle.Entry, found beneath.Info, say func(state, cause, remedy string)) {
	link := r.linkAbove(w.Path)
	switch {
	case found.Kind == beneath.Other:
		say("not synced", "sockets, pipes and devices are not synced", "")
	case found.Kind != 0 && !r.scanned:
		say("unknown", "it exists, but the folder scan has not reached it yet", "try again later")
	case found.Kind != 0 && r.at(w.Path).is(lingering):
		say("incoming", "deleted by a peer; it is removed when it is empty", "")
	case found.Kind != 0:
		say("unknown", "it exists, but has not been detected yet", "try again in a moment; if that does not help: resonate check -repair")
	case w.FoundFail != "":
		say("not synced", w.FoundFail, makeReadable)
	case e != nil:
		say("deleted", "deleted by "+strings.TrimSpace(e.Version.Author.Short()+" "+w.Agreed.Author.Name), "list its earlier versions, here and on the peers, with: resonate history")
	case link != "":
		say("not synced", link+" in its path is not a directory: the target of a symlink is not part of the folder", "")
	default:
		say("unknown", "it does not exist, and is not in the index", "")
	}
}

// linkAbove returns the first path above path that is not a directory, or "" if there is none.
func (r *Replica) linkAbove(path string) string {
	for i := range len(path) {
		if path[i] != '/' {
			continue
		}
		info, err := r.root.Lstat(path[:i])
		if err != nil {
			return ""
		}
		if info.Kind != beneath.Dir {
			return path[:i]
		}
	}
	return ""
}

// sameSeen tells whether what is found is what was recorded. A directory's size and mtime change with what lies in it.
func sameSeen(recorded, found *control.Seen) bool {
	if recorded == nil || found == nil {
		return recorded == found
	}
	if recorded.Kind != found.Kind || recorded.Kind == merkle.Dir.String() {
		return recorded.Kind == found.Kind && recorded.Mode == found.Mode
	}
	return recorded.Mode == found.Mode && recorded.Inode == found.Inode && recorded.Size == found.Size && recorded.MTime.Equal(found.MTime)
}

// agreed describes an entry, nil where there is none.
func (r *Replica) agreed(path string, e *merkle.Entry) *control.Agreed {
	if e == nil {
		return nil
	}
	t, v := r.catalog.Describe(path, e), e.Version
	a := &control.Agreed{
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

func (r *Replica) stampOf(n merkle.NodeID, s merkle.Stamp) control.StampOf {
	return control.StampOf{Node: n.String(), Name: r.nameOf(n), Stamp: uint64(s), Time: time.UnixMicro(int64(s))}
}

// nameOf returns what a node calls itself, as far as it is known here.
func (r *Replica) nameOf(n merkle.NodeID) string {
	if p := r.peers[n]; p != nil {
		return p.Name
	}
	if n == r.self {
		return r.Name()
	}
	return ""
}

// Name returns what this node calls itself. It may be called at any time.
func (r *Replica) Name() string { return session.Name(r.folder) }

// pendingOf describes a version on its way in.
func (r *Replica) pendingOf(in *incoming, waits string) control.Pending {
	e := in.theirs
	p := control.Pending{
		Kind: e.Kind.String(), Size: e.Size, Author: r.stampOf(e.Version.Author, e.Version.Stamp), From: []string{}, Since: in.came,
		Waits: waits,
	}
	if e.Kind == merkle.File {
		p.Hash = e.Content.String()
	}
	for _, from := range in.from {
		if name := from.ID.String(); !slices.Contains(p.From, name) {
			p.From = append(p.From, name)
		}
	}
	return p
}

// whoHas tells for each peer and each absent member whether it has exactly the version e of path.
func (r *Replica) whoHas(path string, e *merkle.Entry) []control.PeerHas {
	out := []control.PeerHas{}
	for _, n := range sortedNodes(r.peers) {
		p := r.peers[n]
		has, cause := r.sessions.PeerHas(p, path, e)
		if slices.ContainsFunc(r.at(path).incoming, func(in *incoming) bool { return slices.Contains(in.from, p) }) {
			has, cause = "no", "it has another version, which is being received"
		}
		out = append(out, control.PeerHas{ID: n.String(), Name: p.Name, Connected: true, Has: has, Cause: cause})
	}
	for _, n := range sortedNodes(r.members) {
		if r.peers[n] != nil || n == r.self {
			continue
		}
		h := control.PeerHas{ID: n.String(), Has: "not known", Cause: "not connected; at last contact it had not seen this version"}
		if r.members[n].Covers(e.Version.Vector) {
			h.Cause = "not connected; at last contact it had seen this version, or a later one"
		}
		out = append(out, h)
	}
	return out
}

// ignoreRule returns the rule that ignores path, with its file and line, or "" if there is none. It tries an absent
// path as a file, and then as a directory. Any goroutine may call it.
func (r *Replica) ignoreRule(path string) string {
	info, err := r.root.Lstat(path)
	rule, ignored := r.ignoredBy(path, info.Kind == beneath.Dir)
	if !ignored && folder.Absent(err) {
		rule, ignored = r.ignoredBy(path, true)
	}
	if !ignored {
		return ""
	}
	return fmt.Sprintf("%s (%s, line %d)", rule.Pattern, rule.Source, rule.Line)
}
