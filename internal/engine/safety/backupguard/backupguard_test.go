package backupguard

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

func TestOnlyCertainDifferencesAreRestoredOrPublished(t *testing.T) {
	const backup, edit, restored, later = 10, 20, 30, 40 // times
	var (
		folder  = index.Mismatch{Kind: index.OldFolder, AsOf: backup, Restored: restored}
		undated = index.Mismatch{Kind: index.OldFolder, AsOf: backup, Restored: index.Undated}
		state   = index.Mismatch{Kind: index.OldState, AsOf: restored}
		disk    = index.Mismatch{Kind: index.NewDisk}
	)
	file := func(content string, mtime int64) *merkle.Attributes {
		return &merkle.Attributes{Kind: merkle.File, Content: merkle.HashBlock([]byte(content)), MTime: mtime}
	}
	old, current, edited := file("old", backup), file("current", edit), file("edited", later)
	for _, row := range []struct {
		name         string
		mismatch     index.Mismatch
		synced, have *merkle.Attributes
		want         Verdict
	}{
		{"older version", folder, current, old, Outdated},
		{"made since", folder, current, nil, Outdated},
		{"missing, and older than the copy", folder, old, nil, Unclear},
		{"deleted since", folder, nil, old, Unclear},
		{"made after restoring", folder, nil, edited, Edit},
		{"edited after restoring", folder, old, edited, Edit},
		{"edited on both sides", folder, current, edited, Unclear},
		{"older metadata", folder, current, file("current", backup), RepairMetadata},
		{"no dates: other content", undated, old, edited, Unclear},
		{"no dates: unknown file", undated, nil, edited, Unclear},
		{"old state: synced since", state, old, current, Forgotten},
		{"old state: edited while stopped", state, old, edited, Edit},
		{"new disk: deleted", disk, current, nil, Edit},
		{"new disk: older version", disk, current, old, Unclear},
	} {
		d := Difference{Have: row.have}
		if row.synced != nil {
			d.Synced, d.Newer = &merkle.Entry{Attributes: *row.synced}, row.synced.MTime > backup
		}
		if row.have != nil {
			d.Disk = index.Disk{MTime: row.have.MTime, CTime: row.have.MTime}
		}
		if got := Judge(row.mismatch, d); got != row.want {
			t.Errorf("%s: got verdict %d, want %d", row.name, got, row.want)
		}
	}
}

// A crash leaves the folder one generation ahead of the state. So does a backup of a running node, but that is a copy.
func TestFolderOneGenerationAheadIsARestoreOnlyIfCopied(t *testing.T) {
	dir := t.TempDir()
	name := filepath.Join(dir, folder.GenerationPath)
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		t.Fatal(err)
	}
	root, err := safefs.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer root.Close()
	start := startState{Folder: &folder.Folder{Root: root}, Meta: index.Meta{Generation: 2}}
	if err := writeGenerationNow(root, 3, 1); err != nil {
		t.Fatal(err)
	}
	if got, _ := detect(start); got.Kind != 0 {
		t.Errorf("after a crash: got %+v, want no mismatch", got)
	}
	if err := os.Chtimes(name, time.Time{}, time.Now().Add(-time.Hour)); err != nil {
		t.Fatal(err)
	}
	if got, _ := detect(start); got.Kind != index.OldState || got.Restored <= 0 {
		t.Errorf("after a restore: got %+v, want an old state and a copied folder", got)
	}
}

func FuzzGeneration(f *testing.F) {
	f.Add(fmt.Sprintf(generationFormat, 8, int64(1<<60), 0, 19))
	f.Add("1 -2")
	f.Fuzz(func(t *testing.T, text string) {
		g, inode, err := parse(strings.NewReader(text))
		if err != nil {
			return
		}
		again, inodeAgain, err := parse(strings.NewReader(fmt.Sprintf(generationFormat, g.Number, g.Time, g.Synced, inode)))
		if err != nil || again != g || inodeAgain != inode {
			t.Errorf("got %+v, %d, %v, want %+v, %d", again, inodeAgain, err, g, inode)
		}
	})
}
