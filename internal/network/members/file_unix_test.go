//go:build unix

package members

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestFileThatOthersCanWrite(t *testing.T) {
	file := &File{Path: filepath.Join(t.TempDir(), "members")}
	if err := file.Save(sampleSet(t)); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(file.Path, 0o620); err != nil {
		t.Fatal(err)
	}
	if _, err := file.Load(keyOf('A')); err == nil || !strings.Contains(err.Error(), "chmod 600 "+file.Path) {
		t.Errorf("got %v, want the remedy", err)
	}
	if err := (&File{Path: filepath.Join(file.Path, "members")}).Save(sampleSet(t)); err == nil || !strings.Contains(err.Error(), file.Path) {
		t.Errorf("no such folder: got %v, want an error with the path", err)
	}
}
