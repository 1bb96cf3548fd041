package folder

import (
	"errors"
	"path/filepath"

	"resonate/internal/folder/index"
)

// IndexPath returns the file of the node's index.
func (fo *Folder) IndexPath() string { return filepath.Join(fo.State, "index.db") }

// Migrate converts the node's state to the current forms: see package migrate. Call it before the state is changed.
// The folder must be locked, and x is its index.
func (fo *Folder) Migrate(x *index.Index) error { return fo.Rules.migration.Apply(x, fo.Portable) }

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
	return errors.Join(fo.Migrate(x), x.Close())
}
