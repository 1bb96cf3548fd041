package firstscan

import (
	"maps"
	"slices"
	"strings"

	"resonate/internal/engine/peers/joining"
	"resonate/internal/engine/state/auditlog"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/folder"
	"resonate/internal/folder/audit"
	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// This file detects a restored backup that lacks resonate's own files, which package backupguard cannot see. Only the
// user's files reveal it: they have both the content and the mtime of an earlier version, which the audit log knows.
// That is only a suspicion, so those files are held, and nothing else happens. An earlier content with another mtime is
// an edit, such as an undo or a checkout.

// several is how many files must have returned to earlier versions before a restored backup is suspected. Users put
// single files back on purpose.
const several = 2

// A File is a changed file that may be an earlier version.
type File struct {
	Path    string
	Content merkle.Hash
	mtime   int64
	synced  merkle.Hash // zero: the file is not synced
}

// Candidate returns the File for a change. ok is false if the change cannot be an earlier version from a backup. After
// a power loss (unclean), a file with an old ctime has only lost a write, which package lostversions handles.
func Candidate(cat *catalog.Catalog, path string, have *merkle.Attributes, disk index.Disk, unclean bool) (f File, ok bool) {
	if have == nil || have.Kind != merkle.File || have.Size == 0 { // all empty files are equal
		return f, false
	}
	f = File{Path: path, Content: have.Content, mtime: have.MTime}
	synced, recorded := cat.Tree.Get(path), cat.CurrentDisk(path)
	if !synced.Live() { // an old journal would change its database
		_, role := appfiles.Of(path, appfiles.ByName)
		return f, role == appfiles.Journal
	}
	f.synced = synced.Content
	lostWrite := unclean && disk.CTime <= recorded.CTime
	return f, recorded.Kind == merkle.File && f.Content != f.synced && !lostWrite
}

// GoneBack returns the files that are earlier versions of their own paths, or nil if there are fewer than several. It
// reads the audit log, and may run on any goroutine. It ignores errors of the log.
func GoneBack(fo *folder.Folder, files []File) (back []File) {
	if len(files) < several {
		return nil
	}
	p := past{wanted: make(map[audit.ContentHash]bool), versions: make(map[string][]version)}
	for _, f := range files {
		p.wanted[short(f.Content)], p.wanted[short(f.synced)] = true, true
	}
	if search, err := audit.NewSearch(auditlog.Dir(fo.State)); err == nil {
		_ = search.Read(audit.Query{Contents: slices.Collect(maps.Keys(p.wanted)), Moves: true}, p.add)
	}
	for _, f := range files {
		if f.predatesSynced(p.versions[f.Path]) {
			back = append(back, f)
		}
	}
	if len(back) < several {
		return nil
	}
	return back
}

// Recall tells a joining node whether this folder has ever had its files (see package joining). It sets Had in the
// verdict of each file that the audit log shows at that path, and SameDate if the mtime matches too. It reveals nothing
// about the paths that are ignored here.
func Recall(search *audit.Search, files []joining.File, verdicts []joining.Verdict, ignored func(path string, isDir bool) bool) error {
	p := past{wanted: make(map[audit.ContentHash]bool), versions: make(map[string][]version), all: true}
	q := audit.Query{Moves: true}
	for _, f := range files {
		if f.Kind == merkle.File {
			p.wanted[f.Content] = true
		} else {
			q.Paths = append(q.Paths, f.Path)
		}
	}
	q.Contents = slices.Collect(maps.Keys(p.wanted))
	if err := search.Read(q, p.add); err != nil {
		return err
	}
	for i, f := range files {
		had := slices.DeleteFunc(slices.Clone(p.versions[f.Path]), func(v version) bool { return v.kind != f.Kind })
		if f.Kind == merkle.Symlink && verdicts[i]&joining.Gone == 0 { // the last one may be the present link
			had = had[:max(len(had)-1, 0)]
		}
		for _, v := range had {
			switch {
			case ignored(f.Path, f.Kind == merkle.Dir):
			case f.Kind == merkle.Dir, f.Kind == merkle.Symlink && f.MTime <= v.logged: // the log has no targets
				verdicts[i] |= joining.Had
			case f.Kind == merkle.File && v.content == f.Content:
				if verdicts[i] |= joining.Had; v.hasDate(f.MTime) {
					verdicts[i] |= joining.SameDate
				}
			}
		}
	}
	return nil
}

// predatesSynced reports whether f is one of the versions that its path has had before it got the synced content.
func (f File) predatesSynced(had []version) bool {
	isSynced := func(v version) bool { return v.content == short(f.synced) }
	first := slices.IndexFunc(had, f.is)
	return first >= 0 && (f.synced.IsZero() || slices.ContainsFunc(had[first:], isSynced))
}

// is reports whether f has the content and the date of v.
func (f File) is(v version) bool { return v.content == short(f.Content) && v.hasDate(f.mtime) }

// hasDate reports whether mtime is the date of v. An archive may have rounded it.
func (v version) hasDate(mtime int64) bool {
	if v.mtime == 0 { // an earlier release has logged it, without its date
		return mtime <= v.logged
	}
	return mtime == v.mtime || reconcile.IsRounded(mtime, v.mtime)
}

func short(h merkle.Hash) audit.ContentHash { return audit.ContentHash(h[:]) }

// A version is a file as the audit log has it. Times are in nanoseconds since 1970.
type version struct {
	kind          merkle.Kind
	content       audit.ContentHash
	mtime, logged int64
}

// A past collects from the audit log the versions of each path that have a wanted content, oldest first. The versions
// follow a file through renames.
type past struct {
	wanted   map[audit.ContentHash]bool
	versions map[string][]version
	all      bool // whether to record directories and links too
}

func (p *past) add(it audit.Item) error {
	moved := it.Other != "" && it.Content == audit.ContentHash{}
	switch {
	case it.Kind != audit.Published && it.Kind != audit.Applied && it.Kind != audit.Recovered:
	case moved && it.What == merkle.Dir:
		prefix := it.Other + "/"
		for _, path := range slices.Collect(maps.Keys(p.versions)) {
			if rest, below := strings.CutPrefix(path, prefix); below {
				p.move(path, merkle.Join(it.Path, rest))
			}
		}
		fallthrough
	case moved:
		p.move(it.Other, it.Path)
	case it.What == merkle.File && p.wanted[it.Content], p.all && (it.What == merkle.Dir || it.What == merkle.Symlink):
		p.versions[it.Path] = append(p.versions[it.Path], version{it.What, it.Content, it.MTime, it.Time.UnixNano()})
	}
	return nil
}

// move gives the versions of one path to another. The old path keeps them: editors save by moving the old file away.
func (p *past) move(from, to string) {
	for _, v := range p.versions[from] {
		if !slices.Contains(p.versions[to], v) {
			p.versions[to] = append(p.versions[to], v)
		}
	}
}
