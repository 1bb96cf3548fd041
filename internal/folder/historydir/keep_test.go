package historydir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/internal/folder/historyname"
)

func TestKeptNames(t *testing.T) {
	at := time.Date(2026, 3, 4, 5, 6, 7, 89000, time.UTC)
	for _, row := range []struct{ path, want string }{
		{"f", folder.HistoryDir + "/f~20260304T050607.000089Z"},
		{"d/e~x", folder.HistoryDir + "/d~dir/e~x~20260304T050607.000089Z"},
	} {
		if got := KeptPath(row.path, at); got != row.want {
			t.Errorf("%s: got %s, want %s", row.path, got, row.want)
		}
	}
	names := make(map[string]bool)
	for _, tail := range []string{"a", "b"} {
		name := strings.TrimPrefix(KeptPath(strings.Repeat("é", 127)+tail, at), folder.HistoryDir+"/")
		if len(name) > 255 {
			t.Errorf("kept name: got %d bytes, want at most 255", len(name))
		}
		names[name] = true
		base, back, ok := historyname.Parse(name)
		if !ok || !back.Equal(at) || KeptName(base) != base {
			t.Errorf("parse %s: got %s, %v, %t", name, base, back, ok)
		}
	}
	if len(names) != 2 {
		t.Error("two long names that differ at the end are kept under one")
	}
	for _, bad := range []string{"", "f", "f~", "f~2026", "~20260304T050607Z"} {
		if _, _, ok := historyname.Parse(bad); ok {
			t.Errorf("parse %q: got a time, want none", bad)
		}
	}
}

// An encrypted home refuses the name of the journal that a restore looks for beside a long name.
func TestNameThatIsTooLongIsNotKept(t *testing.T) {
	for errno, fails := range map[error]bool{syscall.ENAMETOOLONG: false, syscall.EIO: true} {
		if err := ignoreNotKept(&fs.PathError{Op: "readdir", Path: "long-journal", Err: errno}); (err != nil) != fails {
			t.Errorf("%v: got %v", errno, err)
		}
	}
}

func TestNothingKeepsItsName(t *testing.T) {
	h, long := newTestHistory(t), strings.Repeat("x", 240)
	files := []string{"app/test/a.test.js", "app/test/node_modules/b/index.php", "app/test/" + long + "/" + long + "_test.go"}
	for _, p := range files {
		name := filepath.Join(h.root.Name(), p)
		h.must(errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte("x"), 0o600)))
	}
	h.must(os.Chmod(filepath.Join(h.root.Name(), "app/test/node_modules"), 0o500))
	h.must(h.Keep("app/test", "app/test"))
	files = append(files, "__tests__/test_c.py")
	h.displace(files[3])

	top := filepath.Join(h.root.Name(), folder.HistoryDir)
	h.must(filepath.WalkDir(top, func(name string, _ fs.DirEntry, err error) error {
		if name != top && !regexp.MustCompile(`~(dir|[0-9T.]+[ZN])$`).MatchString(name) {
			t.Errorf("%s has no ending", name)
		}
		return err
	}))
	listed := func(p string) (paths []string) {
		h.must(h.Kept(p, func(k control.HistoryVersion) error { paths = append(paths, k.Path); return nil }))
		return slices.Sorted(slices.Values(paths))
	}
	for _, p := range files {
		if got := listed(p); !slices.Equal(got, []string{p}) {
			t.Errorf("versions of %s: got %q", p, got)
		}
	}
	if got, want := listed(""), slices.Sorted(slices.Values(files)); !slices.Equal(got, want) {
		t.Errorf("all versions: got %q, want %q", got, want)
	}
	h.wantRightTotals("with a tree", len(files))
	h.must(h.Trim(t.Context(), time.Now().Add(2*time.Hour), time.Hour, 0))
	if left, err := os.ReadDir(top); err != nil || len(left) > 0 {
		t.Errorf("after all have expired: got %v, %v, want nothing", left, err)
	}
}
