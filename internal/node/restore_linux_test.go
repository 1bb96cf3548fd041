package node

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

// TestRestoreAfterASlowExport restores on another machine than the one that has written the parts.
func TestRestoreAfterASlowExport(t *testing.T) {
	t.Parallel()
	desktop, laptop := newMachine(t, "desktop", map[string]string{"f": "the right list"}), newMachine(t, "laptop", nil)
	laptop.joins(desktop)
	settled(t, desktop, laptop)
	f, err := os.Create(filepath.Join(desktop.dir, "f"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for _, text := range []string{"1", "12", "123", "1234"} {
		f.WriteString(text[len(text)-1:])
		laptop.awaitListed("f=" + text)
	}
	f.Close()
	settled(t, desktop, laptop)
	if _, err := laptop.replica.Restore(t.Context(), "f", time.Time{}); err != nil {
		t.Fatal(err)
	}
	laptop.wantListed("f=the right list")
}
