package readonly

import (
	"os"
	"testing"

	"resonate/internal/test/fixture"
	"resonate/locking"
	"resonate/pkg/fs/safefs"
)

// A fakeHost has an unpublished change at the path "changed".
type fakeHost struct{}

func (fakeHost) MayProtect(path string) bool     { return path != "changed" }
func (fakeHost) ModeChanged(string, safefs.Info) {}

func TestFilesAreReadOnlyWhileLocked(t *testing.T) {
	f := fixture.New(t)
	f.Sync("plain", "1")
	f.Sync("changed", "2")
	writable := func(name string) bool {
		info, err := os.Stat(f.Path(name))
		return err == nil && info.Mode()&0o200 != 0
	}
	pr := New(f.Folder, f.Catalog, f.Loop, fakeHost{}, f.Log)
	if err := pr.Load(); err != nil {
		t.Fatal(err)
	}
	defer f.Do(pr.Close)
	f.EachTurn(pr.UpdateProtections)
	f.Do(func() { pr.SetLocked([]locking.Scope{{Kind: locking.Tree}}) })
	f.Until(func() bool { return pr.Len() > 0 })
	if writable("plain") || !writable("changed") {
		t.Errorf("under the lock, writable: plain %v, changed %v, want false, true", writable("plain"), writable("changed"))
	}
	f.Do(func() { pr.SetLocked(nil) })
	f.Until(func() bool { return pr.Len() == 0 })
	if !writable("plain") {
		t.Error("the file stays read-only after the lock has ended")
	}
}
