package catalog

import (
	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// A file is *withheld* if the nodes that have its content ignore it, and so do not serve it. Its version enters the
// tree without the content, as at an ignored path, so that the trees become equal. An earlier version stays on the
// disk. The mark ends when the content arrives, or the path gets another one.

// Withholds reports whether a pattern keeps this node from serving the synced file at a path, and nobody should wait
// for that: this node has had the file, or the pattern is one that the other nodes have too. A rule file that cannot be
// used only delays it. The refs of a git repository that is synced have to wait for its data.
func (cat *Catalog) Withholds(path string) bool {
	if u, role := appfiles.InRepository(path); u.Kind == appfiles.Git && role == appfiles.Data && !cat.o.Rules.Ignored(u.Root, true) {
		return false
	}
	rule, ignored := cat.o.Rules.Match(path, false)
	return ignored && !cat.o.Rules.Unread(path) && (cat.CurrentDisk(path).Kind == merkle.File || cat.HasRules(rule.Source))
}

// IsWithheld reports whether the synced version of a path is withheld.
func (cat *Catalog) IsWithheld(path string) bool { return cat.withheld[path] }

// ReplaceableDisk is CurrentDisk, or the earlier version that stands in for a withheld one.
func (cat *Catalog) ReplaceableDisk(path string) index.Disk {
	if cat.withheld[path] {
		return cat.LastDisk(path)
	}
	return cat.CurrentDisk(path)
}

// Withheld returns the paths that are withheld. The caller must not change the map.
func (cat *Catalog) Withheld() map[string]bool { return cat.withheld }

// SetWithheld sets what IsWithheld reports. The caller marks the path as changed.
func (cat *Catalog) SetWithheld(path string, is bool) {
	if !is {
		delete(cat.withheld, path)
		return
	}
	if cat.withheld == nil {
		cat.withheld = make(map[string]bool)
	}
	cat.withheld[path] = true
}

// endWithheld is called before e, which may be nil, becomes the entry of a path.
func (cat *Catalog) endWithheld(path string, e *merkle.Entry) {
	if cat.withheld[path] && !(e.Live() && merkle.SameContent(e, cat.Tree.Get(path))) {
		delete(cat.withheld, path)
	}
}
