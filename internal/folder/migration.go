package folder

import (
	"errors"
	"path/filepath"

	"resonate/internal/folder/index"
	"resonate/internal/folder/migrate"
)

// IndexPath returns the file of the node's index.
func (fo *Folder) IndexPath() string { return filepath.Join(fo.State, "index.db") }

// Migrate converts the node's state to the current forms: see package migrate. Call it before the state is changed.
// The folder must be locked, and x is its index.
func (fo *Folder) Migrate(x *index.Index) error {
	if err := fo.Rules.migration.Apply(x, fo.Portable); err != nil {
		return err
	}
	h := migrate.History{Root: fo.Root, Dir: HistoryDir, DoneFile: HistoryFormatPath, Node: fo.Marker.Node.String(), Portable: fo.Portable}
	if err := h.Convert(); err != nil { // as on a full disk, where only a running node can make room
		fo.o.Log.Warn("cannot convert all names in the history: the next start tries again", "cause", err)
	}
	return nil
}

// MigrateRules is Migrate for a caller that only changes the rules, and has not opened the index. If all files have
// their current forms, it leaves the index alone.
func (fo *Folder) MigrateRules() error {
	if !fo.Rules.migration.ChangesFiles() {
		return nil
	}
	x, err := index.Open(fo.IndexPath())
	if err != nil {
		return err
	}
	return errors.Join(fo.Rules.migration.Apply(x, fo.Portable), x.Close())
}
