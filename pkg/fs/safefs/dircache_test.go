//go:build unix

package safefs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"testing"
)

// TestSurvey compares what a Survey tells with what Lstat does: in more directories than it holds open, and where
// nothing or something else stands in the way.
func TestSurvey(t *testing.T) {
	dir := t.TempDir()
	r := openTest(t, dir, openBeneath)
	paths := []string{".", "missing", "missing/file", "../out", "link/file", "file/file", "dir0"}
	write(t, dir+"/file", "x")
	must(t, os.Symlink("dir0", dir+"/link"))
	for i := range 2 * surveyDirs {
		path := fmt.Sprintf("dir%d/file", i)
		must(t, os.Mkdir(fmt.Sprintf("%s/dir%d", dir, i), 0o700))
		write(t, dir+"/"+path, fmt.Sprint(i))
		paths = append(paths, path)
	}
	s := r.Survey()
	for range 2 {
		for _, path := range paths {
			want, wanted := r.Lstat(path)
			if got, err := s.Lstat(path); got != want || fmt.Sprint(err) != fmt.Sprint(wanted) {
				t.Errorf("%s: got %v, %v, want %v, %v", path, got, err, want, wanted)
			}
		}
	}
	if len(s.dirs) > surveyDirs {
		t.Errorf("%d directories are held open, want %d at most", len(s.dirs), surveyDirs)
	}
	s.Close()
	must(t, os.Rename(dir+"/dir0", dir+"/elsewhere"))
	if _, err := s.Lstat("dir0/file"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("after Close: got error %v, want that nothing stands there", err)
	}
	s.Close()
}
