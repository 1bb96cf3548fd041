package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
	"resonate/internal/ui/patterns"
	"resonate/pkg/text/namesearch"
)

// maxDirectories is how many directories the chooser shows at once.
const maxDirectories = 500

// A listing is what the page's directory chooser shows.
type listing struct {
	Path        string         `json:"path"`             // absolute
	Parent      string         `json:"parent"`           // "" at a root
	Drives      []string       `json:"drives,omitempty"` // the roots, on Windows
	Directories []subdirectory `json:"directories"`
	More        int            `json:"more"` // how many are omitted
}

type subdirectory struct {
	Name   string `json:"name"`
	Synced bool   `json:"synced"`
}

// directories lists the visible directories in a typed path, or in the nearest directory above it that exists.
func (m *Manager) directories(path string) (listing, error) {
	dir, err := m.absolute(cmp.Or(strings.TrimSpace(path), "~"))
	if err != nil {
		return listing{}, err
	}
	for !isDirectory(dir) && dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir)
	}
	entries, err := os.ReadDir(dir)
	if err != nil && isDirectory(dir) { // otherwise the drive is missing, and another can be chosen
		return listing{}, fmt.Errorf("list %s: %w", display.Name(dir), errors.Unwrap(err))
	}
	entries = slices.DeleteFunc(entries, func(e fs.DirEntry) bool {
		leadsToOne := e.IsDir() || e.Type() == fs.ModeSymlink && isDirectory(filepath.Join(dir, e.Name()))
		return !leadsToOne || isHidden(e) || !utf8.ValidString(e.Name()) // the page cannot type such a name
	})
	slices.SortStableFunc(entries, func(a, b fs.DirEntry) int {
		return strings.Compare(namesearch.Key(a.Name()), namesearch.Key(b.Name()))
	})
	shown := min(len(entries), maxDirectories)
	l := listing{Path: dir, Drives: drives(), Directories: []subdirectory{}, More: len(entries) - shown}
	if parent := filepath.Dir(dir); parent != dir {
		l.Parent = parent
	}
	for _, e := range entries[:shown] {
		l.Directories = append(l.Directories, subdirectory{e.Name(), locate.HasMarker(filepath.Join(dir, e.Name()))})
	}
	return l, nil
}

func isDirectory(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// selectNothing has a new folder leave out all directories. It refuses one that has some, because they would be freed.
func (m *Manager) selectNothing(ctx context.Context, top string) error {
	entries, err := os.ReadDir(top)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.IsDir() && e.Name() != folder.StateDir }) {
		return failure.New(display.Name(top), errors.New("it has directories already, so they cannot be chosen first"), "join with all of them, and untick some afterwards")
	}
	h := m.homes
	stopped := patterns.Stopped{Dir: top, StateHome: h.State, ConfigHome: h.Config, RuntimeDir: h.Runtime}
	return stopped.Select(ctx, control.SelectionChange{Remove: []string{""}})
}
