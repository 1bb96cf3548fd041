package leakguard

import (
	"time"

	"resonate/internal/engine/state/catalog"
	"resonate/internal/folder"
	"resonate/pkg/appfiles"
	"resonate/pkg/fs/safefs"
)

// This file keeps ignored files private when a user deletes them in a file manager or an editor. Those move a file
// to a trash directory, perhaps under another name, where its pattern no longer matches.
//
// Ignored directories are not read, so nothing is known of the files in them. But all synced files are known. So what
// was moved to a trash directory is sent only if it was synced before.

// listAge is how long one list of the synced files is used. Thousands of files may be deleted at once.
const listAge = time.Second

// A Guard examines the paths in the trash directories of one folder. It belongs to the replica's loop.
type Guard struct {
	Rules    *folder.Rules
	Catalog  *catalog.Catalog
	Arriving func(path string) bool // reports whether a peer's version is being put there

	synced map[uint64]bool // by inode
	listed time.Time
}

// Examine has a path ignored if it, or a directory above it, was ignored before it came to a trash directory. Call it
// before the rules are asked about a path on the disk.
func (g *Guard) Examine(path string) {
	bin, ok := appfiles.TrashOf(path)
	for end := bin.Start + 1; ok && end <= len(path); end++ {
		if item := path[:end]; (end == len(path) || path[end] == '/') && g.isNew(item) {
			g.Rules.NoteTrashed(item, func(info safefs.Info, known bool) bool {
				moved := bin.Certain && info.CTime > info.MTime // a rename sets only the ctime
				return (moved || known || g.Rules.Ignored(bin.Parent+item[bin.Start:], info.Kind == safefs.Dir)) && !g.wasSynced(info)
			})
		}
	}
}

func (g *Guard) isNew(path string) bool { return !g.Catalog.Tree.Get(path).Live() && !g.Arriving(path) }

func (g *Guard) wasSynced(info safefs.Info) bool {
	if time.Since(g.listed) > listAge {
		g.synced = make(map[uint64]bool)
		for _, rec := range g.Catalog.AllRecords() {
			if rec.Kind != 0 && !rec.Ignored {
				g.synced[rec.Inode] = true
			}
		}
		g.listed = time.Now()
	}
	return g.synced[info.Inode]
}
