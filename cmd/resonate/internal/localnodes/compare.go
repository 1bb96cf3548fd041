package localnodes

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"resonate/internal/ui/display"
	"resonate/internal/ui/locate"
)

// An EntryInfo holds the attributes that CompareFolders compares.
type EntryInfo struct {
	mode   fs.FileMode // kind and permissions
	size   int64       // of a file
	Mtime  time.Time   // of a file or symlink; a directory's is a hint that nodes need not share
	sum    [sha256.Size]byte
	target string // of a symlink
}

func (s EntryInfo) String() string {
	switch {
	case s.mode == 0 && s.Mtime.IsZero():
		return "nothing"
	case s.mode.IsDir():
		return s.mode.String()
	case s.target != "":
		return fmt.Sprintf("%v to %s, changed %s", s.mode, display.Name(s.target), s.Mtime.Format(time.RFC3339Nano))
	}
	return fmt.Sprintf("%v %d bytes, sha256 %x, changed %s", s.mode, s.size, s.sum[:4], s.Mtime.Format(time.RFC3339Nano))
}

// CompareFolders compares all entries of the folders, except resonate's own. It returns the number of entries in the
// first folder, and a line for each path at which another differs from it.
func CompareFolders(ctx context.Context, dirs []string) (entries int, differences []string, err error) {
	all := make([]map[string]EntryInfo, len(dirs))
	paths := map[string]bool{}
	for i, dir := range dirs {
		if all[i], err = ReadTree(ctx, dir); err != nil {
			return 0, nil, fmt.Errorf("compare the folders: %w", err)
		}
		for path := range all[i] {
			paths[path] = true
		}
	}
	for path := range paths {
		for i := 1; i < len(dirs); i++ {
			if want, got := all[0][path], all[i][path]; want != got {
				differences = append(differences, fmt.Sprintf("%s: in %s %v; in %s %v", display.Name(path),
					filepath.Base(dirs[0]), want, filepath.Base(dirs[i]), got))
			}
		}
	}
	slices.Sort(differences)
	return len(all[0]), differences, nil
}

// ReadTree describes all entries of a folder.
func ReadTree(ctx context.Context, dir string) (map[string]EntryInfo, error) {
	seen := map[string]EntryInfo{}
	return seen, walk(ctx, dir, func(path, rel string, info fs.FileInfo) (err error) {
		if rel == locate.MarkerDir {
			return fs.SkipDir
		}
		seen[rel], err = readEntry(path, info)
		return err
	})
}

// walk visits everything below dir, until an error or until ctx is done. rel is the path relative to dir.
func walk(ctx context.Context, dir string, visit func(path, rel string, info fs.FileInfo) error) error {
	return filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		rel, err := filepath.Rel(dir, path)
		if err != nil || rel == "." {
			return err
		}
		info, err := e.Info()
		if err != nil {
			return err
		}
		return visit(path, rel, info)
	})
}

func readEntry(path string, info fs.FileInfo) (s EntryInfo, err error) {
	if info.IsDir() {
		return EntryInfo{mode: info.Mode()}, nil
	}
	s = EntryInfo{mode: info.Mode(), Mtime: info.ModTime().UTC()}
	switch {
	case info.Mode().Type() == fs.ModeSymlink:
		s.target, err = os.Readlink(path)
	case info.Mode().IsRegular():
		s.size = info.Size()
		s.sum, err = sumFile(path)
	}
	return s, err
}

func sumFile(path string) (sum [sha256.Size]byte, err error) {
	f, err := os.Open(path)
	if err != nil {
		return sum, err
	}
	defer f.Close()
	h := sha256.New()
	if _, err := io.Copy(h, f); err != nil {
		return sum, err
	}
	h.Sum(sum[:0])
	return sum, nil
}
