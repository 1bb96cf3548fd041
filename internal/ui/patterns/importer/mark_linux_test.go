package importer

import (
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/sys/unix"
)

func TestDropboxMarks(t *testing.T) {
	top := folderWith(t, files{"a/mine [1]/f": "", "a/key": "", "a/f": ""})
	for _, path := range []string{"a/mine [1]", "a/key"} {
		if err := unix.Setxattr(filepath.Join(top, path), "user.com.dropbox.ignored", []byte("1"), 0); err != nil {
			t.Skip("this file system has no extended attributes:", err)
		}
	}
	im, err := Find(top)
	if err != nil {
		t.Fatal(err)
	}
	if slices.Sort(im.Patterns); !slices.Equal(im.Patterns, []string{"/a/key", `/a/mine \[1]`}) {
		t.Errorf("got the patterns %q", im.Patterns)
	}
}
