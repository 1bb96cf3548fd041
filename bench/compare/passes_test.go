//go:build unix

package main

import (
	"os"
	"path/filepath"
	"testing"

	"resonate/internal/test/level"
)

func TestRsyncBackupKeepsOldVersions(t *testing.T) {
	level.E2E(t)
	p, err := newPair(t.Context(), tool{name: "rsync-backup"}, nil, false, t.TempDir(), "")
	must(t, err)
	defer p.end()
	must(t, overwrite(filepath.Join(p.a, "edited"), []byte("the new version")))
	for _, name := range []string{"edited", "deleted"} {
		must(t, overwrite(filepath.Join(p.b, name), []byte("old")))
	}
	must(t, passRsyncBackup(t.Context(), p, passToDisk))
	if difference, err := compare(p.a, p.b); difference != "" || err != nil {
		t.Errorf("the folders differ: %s, %v", difference, err)
	}
	for _, name := range []string{"edited", "deleted"} {
		if got, err := os.ReadFile(p.state("backup", name)); string(got) != "old" {
			t.Errorf("the backup of %s: got %q, %v, want the old version", name, got, err)
		}
	}
}
