package catalog

import (
	"strings"

	"resonate/internal/folder"
	"resonate/internal/folder/ignore"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// Ignores reports whether a path is ignored here. Either a rule matches it, or it is a rule file that stayed behind,
// with the files it ignores, in a directory that was deleted elsewhere. One that was never readable does not stay.
func (cat *Catalog) Ignores(path string, isDir bool) bool {
	return cat.o.Rules.Ignored(path, isDir) || (IsRuleFile(path) && cat.staysBehind(path) && !cat.o.Rules.IsUnreadFile(path))
}

// IsSource reports whether the synced file at a path is on this disk, and may be copied or linked to another path.
func (cat *Catalog) IsSource(path string) bool {
	return cat.CurrentDisk(path).Kind == merkle.File && cat.o.Rules.MaySend(path)
}

// IsRuleFile reports whether a path is a file of ignore rules.
func IsRuleFile(path string) bool {
	return path == ignore.Name || strings.HasSuffix(path, "/"+ignore.Name)
}

// HasRules is IsRuleFile, and is also true for an included rule file.
func (cat *Catalog) HasRules(path string) bool {
	_, name := merkle.SplitPath(path)
	return name == ignore.Name || name == ignore.GitName && cat.AffectsRules(path)
}

// AffectsRules reports whether what is ignored depends on a path.
func (cat *Catalog) AffectsRules(path string) bool {
	_, affects := cat.o.Rules.DependOn(path)
	return affects
}

// staysBehind reports whether the directory of path is still on disk, although it is deleted in the tree.
func (cat *Catalog) staysBehind(path string) bool {
	dir, _ := merkle.SplitPath(path)
	if dir == "" || cat.CurrentDisk(dir).Kind != merkle.Dir {
		return false
	}
	e := cat.Tree.Get(dir)
	return !e.Live() && (e != nil || cat.o.LeftBehind(dir))
}

// IsLeftBehind reports whether a directory stays on disk, although a peer has deleted it.
func (cat *Catalog) IsLeftBehind(dir string) bool { return cat.o.LeftBehind(dir) }

// Skips reports whether the synced version of a path is kept off this disk: it is ignored, left out, or withheld
// and not here in an earlier version either.
func (cat *Catalog) Skips(path string, isDir bool) bool {
	return cat.LeavesOut(path, isDir) || cat.Ignores(path, isDir) || cat.withheld[path] && cat.LastDisk(path).Kind == 0
}

// IgnoresKnown is Skips with the kind of the record, or else of the entry.
func (cat *Catalog) IgnoresKnown(path string) bool {
	kind := cat.LastDisk(path).Kind
	return cat.Skips(path, kind == merkle.Dir || kind == 0 && cat.Tree.Get(path).IsDir())
}

// NoteBind records a bind mount that shows the directory with an inode number, and reports whether it is new.
func (cat *Catalog) NoteBind(dir string, inode uint64) bool {
	var synced uint64
	if cat.Tree.HasLive(dir) {
		synced = cat.LastDisk(dir).Inode
	}
	return cat.o.Rules.NoteBind(dir, inode, synced)
}

// ForRules is a catalog as the ignore rules need it.
type ForRules struct{ *Catalog }

var _ folder.RuleRecords = ForRules{}

// IsAsSynced implements folder.RuleRecords.
func (cat ForRules) IsAsSynced(path string, info safefs.Info) bool {
	have := cat.LastDisk(path)
	return have.Kind == merkle.Dir && info.Kind == safefs.Dir || have.Kind != 0 && folder.SameDisk(have, info)
}

// IsMadeHere implements folder.RuleRecords.
func (cat ForRules) IsMadeHere(path string) bool {
	e := cat.Tree.Get(path)
	return !e.Live() || e.Version.Origin().Node == cat.o.Self
}

// SyncedMTime implements folder.RuleRecords.
func (cat ForRules) SyncedMTime(path string) int64 { return cat.LastDisk(path).MTime }

// WasSynced implements folder.RuleRecords.
func (cat ForRules) WasSynced(path string) bool {
	rec := cat.Record(path)
	return rec != nil && rec.Kind != 0 && !rec.Ignored && cat.Tree.Get(path).Live()
}
