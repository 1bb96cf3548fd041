package recovery

import (
	"resonate/internal/control"
	"resonate/internal/engine/state/intent"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/internal/folder/samefile"
	"resonate/pkg/fs/safefs"
)

// After a power loss, btrfs can have a displaced file both back at its path and in the history, even if the index
// already has its successor. The scan would publish the old content as a user's change. This file prevents that.

// recoverUndone finds the files that are back at their paths and also linked in the history. It gives each the version
// with which it had arrived, so that the peers' later versions replace it.
func (r *run) recoverUndone(intents []index.Intent) {
	undone := make(map[string]bool)
	for _, i := range intents {
		kind := intent.KindOf(i)
		if kind != intent.KindPut && kind != intent.KindDelete || folder.Allowed(i.Path) != nil {
			continue
		}
		info, err := r.root.Lstat(i.Path)
		if err != nil || info.Kind != safefs.File {
			continue
		}
		if e := r.tree.Get(i.Path); e != nil && !e.Link.IsZero() { // a user's hard link
			continue
		}
		if info.Links > 1 && r.unlinkFromHistory(i.Path, folder.DiskOf(info)) {
			undone[i.Path] = true
		}
		if undone[i.Path] && kind == intent.KindPut && r.wasPut(i, info) {
			r.Records.PutEntry(i.Path, i.Entry) // recoverPut then records the file
			r.Catalog.NoteStamps(i.Entry.Version.Vector)
		}
	}
}

// unlinkFromHistory removes the names that the file at path has in its own history, and reports whether it had any.
func (r *run) unlinkFromHistory(path string, file index.Disk) (found bool) {
	err := r.History.Kept(path, func(k control.HistoryVersion) error {
		if info, err := r.root.Lstat(k.File); err != nil || r.same(file, info) != samefile.Yes {
			return nil
		}
		found = true
		return r.root.Remove("recover.remove", k.File)
	})
	if err != nil {
		r.Log.Debug("cannot remove a file's second name from the history", "path", path, "cause", err)
	}
	return found
}
