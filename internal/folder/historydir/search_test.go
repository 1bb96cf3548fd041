package historydir

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"resonate/merkle"
)

// A peer gives a version up when it is not found, so a search must see the file that came a moment ago.
func TestSearchFindsWhatWasJustKept(t *testing.T) {
	h := newTestHistory(t)
	blocks, _, err := merkle.Split(strings.NewReader("text"), nil)
	if err != nil {
		t.Fatal(err)
	}
	if file, _, _ := h.Find(t.Context(), 4, blocks.Root()); file != "" {
		t.Fatalf("found %s in an empty history", file)
	}
	if err := os.WriteFile(filepath.Join(h.root.Name(), "f"), []byte("text"), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := h.Keep("f", "f"); err != nil {
		t.Fatal(err)
	}
	if file, _, _ := h.Find(t.Context(), 4, blocks.Root()); file == "" {
		t.Error("the file was not found")
	}
}
