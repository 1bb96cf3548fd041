package joining

import (
	"slices"

	"resonate/internal/engine/state/pathview"
	"resonate/internal/folder/audit"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/appfiles"
	"resonate/pkg/appfiles/gitrepo"
)

// A joining node may bring an old copy of the folder. Before it shows any file, it asks the members which of its files
// the folder has had before: their audit logs know. A file that the folder has replaced, moved or deleted since is
// outdated, and is not published.
//
//   - If the folder has a successor and the file still has its old date, nobody has written it here. The successor
//     replaces it like any earlier version, without a conflict copy.
//   - Any other outdated file is held, because a user may have put it back on purpose.
//   - A disposable node has no user to ask. It moves its outdated files to the history.
//   - A send-only node holds them all, because no peer may change its folder.

// A File is a file, link or directory that a joining node brings.
type File struct {
	Path    string
	Kind    merkle.Kind
	Content audit.ContentHash // for a link, the hash of its target
	MTime   int64
}

// FileOf returns the File at path that has some attributes.
func FileOf(path string, a *merkle.Attributes) File {
	content := a.Content
	if a.Kind == merkle.Symlink {
		content = merkle.HashBlock([]byte(a.Target))
	}
	return File{path, a.Kind, audit.ContentHash(content[:]), a.MTime}
}

// A Verdict is what a member knows of a File. The bits are part of the protocol.
type Verdict byte

// The bits of a Verdict.
const (
	Had      Verdict = 1 << iota // the folder has had this content at this path
	SameDate                     // it has had that content with this mtime, too
	Gone                         // the folder has nothing at the path now
	Replaced                     // the folder has something else at the path now
)

// Present returns Gone, Replaced or 0 for a file whose path has the entry e in the folder.
func (f File) Present(e *merkle.Entry) Verdict {
	if !e.Live() {
		return Gone
	}
	if now := FileOf(f.Path, &e.Attributes); now.Kind != f.Kind || now.Content != f.Content {
		return Replaced
	}
	return 0
}

func (v Verdict) isOutdated() bool { return v&Had != 0 && v&(Gone|Replaced) != 0 }

// An inquiry asks which of the files that this joining node brings are old versions from the shared folder. verdicts
// has the answer for each file.
type inquiry struct {
	paths    []string // in the order of their names
	files    []File
	verdicts []Verdict
	answered bool
}

func (s *State) newInquiry() *inquiry {
	q := new(inquiry)
	for _, path := range slices.Compact(slices.Sorted(slices.Values(slices.AppendSeq(s.own(), s.c.Host.Paths().With(pathview.Changed))))) {
		if f, ok := s.brought(path); ok {
			q.paths, q.files = append(q.paths, path), append(q.files, f)
		}
	}
	return q
}

// inquire asks the members, once for each comparison, which of this node's files are old versions from the shared
// folder, and reports whether they have answered. If the answer is lost, the trees are compared again, and that leads
// to a new question.
func (s *State) inquire() (answered bool) {
	d := s.first
	if d.inquiry != nil {
		return d.inquiry.answered
	}
	q := s.newInquiry()
	d.inquiry = q
	if q.answered = len(q.files) == 0; q.answered {
		return true
	}
	s.c.Host.Ask(s.source, q.files, func(verdicts []Verdict, err error) {
		if q.verdicts, q.answered = verdicts, err == nil; err != nil && s.first == d {
			s.c.Log.Info("cannot ask the folder which files here are outdated; retrying", "cause", err)
			s.first = nil
			s.c.Host.Compare(s.source)
		}
	})
	return false
}

// brought returns the file that this joining node has brought at a path. The shared folder's ignore files are applied
// before the members are asked about the files, so an own ignore file that they have displaced is a conflict copy by
// now. It is returned under its former name.
func (s *State) brought(path string) (f File, ok bool) {
	e := s.c.Tree.Get(path)
	attrs := s.c.Host.Found(path)
	if attrs == nil || e != nil && !s.isOwn(e) || reconcile.IsNotePath(path) {
		return f, false
	}
	if c, isCopy := reconcile.ParseCopy(path); isCopy && e != nil && reconcile.IsCopy(path, e) {
		path = c.Path
	}
	return FileOf(path, attrs), true
}

// setAsideOutdated acts on the answers in q. Each file that the shared folder has replaced or deleted since is marked
// to be replaced without a conflict copy, held for approval, or moved to the history, by the rules at the top of this
// file. A directory is outdated only if everything in it is.
func (s *State) setAsideOutdated(q *inquiry) {
	needed := q.unitsWithNewWork()
	outdated, kept := make(map[string]bool), make(map[string]bool) // the directories with such paths below them
	for _, path := range slices.AppendSeq(s.own(), s.c.Host.Paths().With(pathview.Changed)) {
		if _, asked := slices.BinarySearch(q.paths, path); !asked && s.c.Host.Found(path) != nil {
			markAbove(kept, path)
		}
	}
	var held, dropped []string
	disposable := s.c.Host.IsDisposable()
	for i, path := range slices.Backward(q.paths) { // a directory after its contents
		f, v := q.files[i], q.verdicts[i]
		if outdated[path] {
			v |= Had
		}
		now, ok := s.brought(path)
		if !ok {
			continue
		}
		_, role := appfiles.Of(path, appfiles.ByName)
		if needed[unitOf(path)] && (role == appfiles.Journal || appfiles.IsObject(path)) || now != f || kept[path] {
			v = 0
		}
		untouched := v&SameDate != 0 || f.Kind == merkle.File && s.c.Host.Found(path).Size == 0
		switch {
		case !v.isOutdated():
			if markAbove(kept, path); v&SameDate != 0 { // an equal file, whose date a user has changed since
				s.outdated[path] = f
			}
		case s.c.SendOnly:
			held = append(held, path)
			markAbove(outdated, path)
		case v&Replaced != 0 && f.Path == path && f.Kind != merkle.Dir && (untouched || disposable):
			s.outdated[path] = f
			markAbove(kept, path)
		case disposable, f.Path != path && untouched, v&Gone != 0 && q.isRefOfKeptRepository(path):
			dropped = append(dropped, path)
			markAbove(outdated, path)
		default:
			held = append(held, path)
			markAbove(outdated, path)
		}
	}
	s.c.Host.SetAside(held, dropped)
}

// markAbove adds all directories above path to dirs.
func markAbove(dirs map[string]bool, path string) {
	for dir, _ := merkle.SplitPath(path); dir != "" && !dirs[dir]; dir, _ = merkle.SplitPath(dir) {
		dirs[dir] = true
	}
}

// unitsWithNewWork returns the databases and repositories that have changed here. A new branch may need old objects,
// and a changed database its journal, so those are not outdated. Git rewrites an index whenever it reads the files.
func (q *inquiry) unitsWithNewWork() map[string]bool {
	units := make(map[string]bool)
	for i, path := range q.paths {
		u, role := appfiles.Of(path, appfiles.ByName)
		isWork := role == appfiles.Pointer && gitrepo.RoleOf(path) != gitrepo.Index || path == u.Root
		if isWork && q.files[i].Kind == merkle.File && q.verdicts[i]&Had == 0 && q.verdicts[i] != 0 {
			units[u.Root] = true
		}
	}
	return units
}

// isRefOfKeptRepository reports whether path is a loose ref of a git repository that the folder still has. If the
// folder lacks the ref, git has packed or deleted it. Such a ref is not held, because it would hide the packed ref,
// which looks like a conflict.
func (q *inquiry) isRefOfKeptRepository(path string) bool {
	f, _ := gitrepo.Locate(path)
	if f.Role != gitrepo.Ref && f.Role != gitrepo.RemoteRef {
		return false
	}
	head, asked := slices.BinarySearch(q.paths, merkle.Join(f.Dir, gitrepo.HeadName))
	return asked && q.verdicts[head]&Gone == 0
}

// IsOutdated reports whether a peer's version may replace this node's own at a path, without a conflict copy and
// without keeping its date. On a disposable node that includes any file with equal content, because its dates are not
// worth keeping.
func (s *State) IsOutdated(path string, theirs *merkle.Entry) bool {
	if !s.Yields(path) {
		return false
	}
	mine := s.c.Tree.Get(path)
	return mine.Live() && (s.outdated[path] == FileOf(path, &mine.Attributes) || merkle.SameContent(mine, theirs) && s.c.Host.IsDisposable())
}
