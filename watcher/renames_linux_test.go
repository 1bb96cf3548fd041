//go:build !portable

package watcher

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

func TestRenamesArePaired(t *testing.T) {
	r := newRig(t, func(root string) {
		writeFile(t, filepath.Join(root, "a"), "")
		writeFile(t, filepath.Join(root, "leaves"), "")
		writeFile(t, filepath.Join(root, "../comes"), "")
		writeFile(t, filepath.Join(root, ".resonate/temp"), "")
	}, nil)
	r.launch()
	<-r.Ready()
	for _, m := range []Rename{{"a", "b"}, {"leaves", "../left"}, {"../comes", "came"}, {".resonate/temp", "own"}, {"b", "last"}} {
		if err := os.Rename(filepath.Join(r.root, m.From), filepath.Join(r.root, m.To)); err != nil {
			t.Fatal(err)
		}
	}
	var got []Rename
	for ended := false; !ended; {
		select {
		case b := <-r.Batches():
			got, ended = append(got, b.Renames...), slices.Contains(b.Paths, "last")
		case <-time.After(maxWait):
			t.Fatal("the last name was not reported")
		}
	}
	if want := []Rename{{"a", "b"}, {"b", "last"}}; !slices.Equal(got, want) {
		t.Errorf("got the renames %v, want %v", got, want)
	}
}
