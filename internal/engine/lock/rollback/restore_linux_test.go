package rollback

import (
	"os"
	"strings"
	"testing"

	"resonate/internal/test/fixture"
	"resonate/locking"
)

// keepOpen opens a file for appending, as another program would, until the test ends.
func keepOpen(t *testing.T, f *fixture.Fixture, name string) *os.File {
	t.Helper()
	file, err := os.OpenFile(f.Path(name), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { file.Close() })
	return file
}

func TestWritesToAnOpenFileOutlastARollback(t *testing.T) {
	f := fixture.New(t)
	f.Write("log", "before")
	log := keepOpen(t, f, "log")
	rollBack(t, f, locking.Scope{Kind: locking.Tree}, func() {
		if err := os.WriteFile(f.Path("log"), []byte("by the command"), 0o644); err != nil {
			t.Fatal(err)
		}
	})
	if _, err := log.WriteString(", later"); err != nil {
		t.Fatal(err)
	}
	if got := f.Read("log"); got != "before, later" {
		t.Errorf("log = %q, want the earlier content and the later write", got)
	}
}

func TestDatabaseThatIsOpenInWALModeIsRefused(t *testing.T) {
	f := fixture.New(t)
	f.Write("x.db-shm", "index")
	keepOpen(t, f, "x.db-shm")
	err := newUndoer(f).Begin(t.Context(), locking.RequestID{1}, locking.Scope{Kind: locking.Tree})
	if err == nil || !strings.Contains(err.Error(), "WAL mode") {
		t.Errorf("Begin = %v, want a refusal that names WAL mode", err)
	}
}
