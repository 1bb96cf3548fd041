package appfiles

import (
	"encoding/binary"
	"strings"
	"testing"
	"testing/fstest"
)

var object = "objects/ab/" + strings.Repeat("c", 38)

func TestOf(t *testing.T) {
	isDatabase := IsDatabase(fstest.MapFS{
		"d/notes": {Data: []byte(magic + "pages")},
		"travel":  {Data: []byte(strings.Repeat("x", 512))},
		"short":   {Data: []byte("SQLite format 3")},
	}.Open)
	repo, notes := Unit{"r/.git", Git}, Unit{"d/notes", SQLite}
	for _, c := range []struct {
		path string
		unit Unit
		role Role
	}{
		{"r/.git/" + object, repo, Data},
		{"r/.git/objects/pack/pack-1.idx", repo, Data},
		{"r/.git/objects/info/commit-graph", repo, Pointer},
		{"r/.git/refs/heads/fix-wal", repo, Pointer},
		{"r/.git/logs/HEAD", repo, Pointer},
		{"r/.git/worktrees/w/index", repo, Pointer},
		{"r/.git/config", repo, Other},
		{"r/.git/modules/lib/HEAD", Unit{"r/.git/modules/lib", Git}, Pointer},
		{"d/notes", notes, Data},
		{"d/notes-wal", notes, Journal},
		{"d/notes-journal", notes, Journal},
		{"d/notes-shm", notes, Other},
		{path: "r/main.go"},
		{path: "travel"},
		{path: "travel-journal"},
		{path: "short"},
		{path: "missing-wal"},
		{path: "d/-wal"},
	} {
		u, role := Of(c.path, isDatabase)
		if u != c.unit || role != c.role {
			t.Errorf("Of(%q) = %v, %v; want %v, %v", c.path, u, role, c.unit, c.role)
		}
		if got := u.Contains(c.path); got != (u.Kind != None) {
			t.Errorf("%v.Contains(%q) = %v", u, c.path, got)
		}
	}
}

func TestIsSharedMemory(t *testing.T) {
	index, text := binary.NativeEndian.AppendUint32(nil, 3007000), []byte("text")
	files := fstest.MapFS{
		"db": {Data: []byte(magic)}, "db-shm": {}, "db-wal": {Data: index}, "moved-shm": {Data: index},
		"notes": {Data: text}, "notes-shm": {Data: text}, "alone-shm": {Data: text},
	}
	for path := range files {
		if got, want := IsSharedMemory(files.Open, path), path == "db-shm" || path == "moved-shm"; got != want {
			t.Errorf("%s: got %v, want %v", path, got, want)
		}
	}
}
