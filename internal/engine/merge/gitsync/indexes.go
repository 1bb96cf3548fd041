package gitsync

import (
	"bytes"
	"errors"
	"strings"

	"resonate/internal/engine/transfer"
	"resonate/internal/folder"
	"resonate/internal/folder/statefile"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/appfiles/gitrepo"
)

// Indexes tells a refresh of a git index from a real change. By then git has replaced the synced version, so the digest
// of that is stored in the state directory, with the names of its files. Neither is flushed: without them, a refresh
// counts as a change, and the files that a checkout deletes count towards a burst.
type Indexes struct {
	Folder *folder.Folder

	lastContent merkle.Hash // of the index that was parsed last
	lastStaged  gitrepo.Staged

	adopted map[string]*merkle.Entry // by index, until that is published: the conflict copy whose content it has got
	wanted  map[string]bool          // the indexes whose refresh has to be published, until it is
}

// Annotate returns e, the new version of path after synced. If it only refreshes a git index, it gets a flag that says
// so. One that was a conflict copy keeps the origin of that, which tells whose side it is.
func (x *Indexes) Annotate(path string, e, synced *merkle.Entry) *merkle.Entry {
	delete(x.wanted, path)
	if was := x.adopted[path]; was != nil {
		if delete(x.adopted, path); e.Live() && merkle.SameContent(e, was) {
			return reconcile.Refreshed(e, was)
		}
	}
	if e.Live() && x.IsRefresh(path, synced, &e.Attributes) {
		return reconcile.Refreshed(e, synced)
	}
	return e
}

// IsRefresh reports whether path is a git index, and its file, which have describes, stages the same as synced.
func (x *Indexes) IsRefresh(path string, synced *merkle.Entry, have *merkle.Attributes) bool {
	if !synced.Live() || synced.Kind != merkle.File || have.Kind != merkle.File || gitrepo.RoleOf(path) != gitrepo.Index {
		return false
	}
	if have.Content == synced.Content {
		return true
	}
	before, known := x.stored(path, synced.Content)
	now, valid := x.parse(path, have.Content)
	return known && valid && before == now
}

// KeepsRefresh reports whether the file at path, which have describes, only refreshes the synced git index, and counts
// as that. Another machine would find none of its own inodes in it, and git there would write all files again.
func (g *Guard) KeepsRefresh(path string, have *merkle.Attributes) bool {
	x, e := &g.Indexes, g.tree.Get(path)
	return x.IsRefresh(path, e, have) && have.Content != e.Content && x.adopted[path] == nil && !x.wanted[path] && !g.o.Host.Unsent(e)
}

// Withdraws reports whether the synced content of path, which a peer has asked for, has given way to a refresh that was
// kept. The caller has the file read again, and it is then published.
func (g *Guard) Withdraws(path string) bool {
	e := g.tree.Get(path)
	if f, _ := reconcile.GitFile(path); f.Role != gitrepo.Index || !e.Live() {
		return false
	}
	data := readFile(g.o.Folder, path)
	if data == nil || transfer.BlocksIn(data).Root() == e.Content {
		return false
	}
	g.Indexes.wanted[path] = true
	return true
}

// parse returns the digest of the index at path, if that has the given content.
func (x *Indexes) parse(path string, content merkle.Hash) (gitrepo.Staged, bool) {
	if content != x.lastContent {
		data := readFile(x.Folder, path)
		staged, ok := gitrepo.ParseIndex(data)
		if !ok || transfer.BlocksIn(data).Root() != content {
			return gitrepo.Staged{}, false
		}
		x.lastContent, x.lastStaged = content, staged
	}
	return x.lastStaged, true
}

// filesFor returns the files that have the digest and the names of the index at path.
func filesFor(path string) (digest, names *statefile.File) {
	key := merkle.HashBlock([]byte(path)).String()
	return statefile.GitIndex.For(key), statefile.GitIndexNames.For(key)
}

// stored returns the stored digest of the index at path, if it is that of the given content.
func (x *Indexes) stored(path string, content merkle.Hash) (s gitrepo.Staged, ok bool) {
	file, _ := filesFor(path)
	data, _ := file.Read(x.Folder.State) // an unreadable digest is an unknown one
	if data, ok = bytes.CutPrefix(data, content[:]); !ok || len(data) != len(s) {
		return s, false
	}
	return gitrepo.Staged(data), true
}

// tracked returns the stored names of the files in the index at path.
func (x *Indexes) tracked(path string) map[string]bool {
	_, file := filesFor(path)
	names := make(map[string]bool)
	for name := range strings.SplitSeq(file.Text(x.Folder.State), "\x00") {
		names[name] = true
	}
	return names
}

// store stores the digest and the names of e, the synced version of the index at path, if that is on the disk.
func (x *Indexes) store(path string, e *merkle.Entry) error {
	state := x.Folder.State
	file, namesFile := filesFor(path)
	if !e.Live() || e.Kind != merkle.File {
		return errors.Join(file.Remove(state), namesFile.Remove(state))
	}
	hasNames := namesFile.Exists(state)
	if _, ok := x.stored(path, e.Content); ok && hasNames {
		return nil
	}
	staged, ok := x.parse(path, e.Content)
	if !ok {
		return nil
	}
	if before, _ := file.Read(state); !hasNames || !bytes.HasSuffix(before, staged[:]) { // a refresh changes no name
		var names []byte
		for name := range gitrepo.IndexFiles(readFile(x.Folder, path)) {
			names = append(append(names, name...), 0)
		}
		if err := namesFile.Write(state, names); err != nil {
			return err
		}
	}
	return file.Write(state, append(e.Content[:], staged[:]...))
}
