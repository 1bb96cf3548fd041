package folder

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// syncedPaths are the records of a node that has synced these paths.
type syncedPaths []string

func (s syncedPaths) IsAsSynced(path string, _ safefs.Info) bool { return slices.Contains(s, path) }
func (s syncedPaths) WasSynced(path string) bool                 { return slices.Contains(s, path) }
func (syncedPaths) SyncedMTime(string) int64                     { return 0 }
func (syncedPaths) IsMadeHere(string) bool                       { return true }

// treeOf returns a tree with the paths, of which directories end in a slash.
func treeOf(paths ...string) *merkle.Tree {
	tree := new(merkle.Tree)
	for _, path := range paths {
		kind := merkle.File
		if strings.HasSuffix(path, "/") {
			kind = merkle.Dir
		}
		tree.Put(strings.TrimSuffix(path, "/"), &merkle.Entry{Kind: kind})
	}
	return tree
}

// rulesOver writes files below "folder" and "state", and returns a function that opens their rules.
func rulesOver(t *testing.T, files map[string]string) func() *Rules {
	t.Helper()
	top := t.TempDir()
	for name, text := range files {
		name = filepath.Join(top, name)
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	root, err := safefs.Open(filepath.Join(top, "folder"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { root.Close() })
	return func() *Rules {
		s, err := newRules(root, filepath.Join(top, "state"), Options{})
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
}

func TestUpgradeChangesNothingOnTheDisk(t *testing.T) {
	open := rulesOver(t, map[string]string{
		"state/ignore":           "my-*\n*.tmp\n!keep.log\n",
		"folder/.resonateignore": "!*.pdf\n*.log\n",
		"folder/my-a [1].pdf":    "", "folder/my-b.pdf": "", "folder/my-d.pdf/my-e.pdf": "", "folder/x.tmp": "", "folder/keep.log": "",
	})
	synced := syncedPaths{"my-a [1].pdf", "my-d.pdf", "my-d.pdf/my-e.pdf", "x.tmp"} // the last got its pattern while the daemon was stopped
	for range 2 {
		s := open()
		if err := s.Upgrade(treeOf(synced...), synced); err != nil {
			t.Fatal(err)
		}
		for path, want := range map[string]bool{
			"my-a [1].pdf": false, "my-d.pdf/my-e.pdf": false, "my-b.pdf": true, "my-later.pdf": true, "x.tmp": true, "keep.log": true, "d/keep.log": false,
		} {
			if got := s.Ignored(path, false); got != want {
				t.Errorf("%s is ignored: got %v, want %v", path, got, want)
			}
		}
		synced = append(synced, "my-b.pdf") // only the first start counts
	}
}

func TestPathsOfAnEarlierReleaseStayIgnored(t *testing.T) {
	s := rulesOver(t, map[string]string{"state/git-exposed": "\".env\" false 1 0 true\n", "folder/.env": ""})()
	if !s.Ignored(".env", false) {
		t.Error("the path is not ignored before the migration is applied")
	}
}
