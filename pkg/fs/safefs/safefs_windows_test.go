package safefs

import (
	"errors"
	"io"
	"io/fs"
	"math"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/iotest"

	"golang.org/x/sys/windows"
)

var openers = []namedOpener{{"platform", openBeneath}}

// rootWith returns a root with some files, each of which contains its path.
func rootWith(t *testing.T, files ...string) (*Root, string) {
	t.Helper()
	dir := t.TempDir()
	for _, path := range files {
		write(t, dir+"/"+path, path)
	}
	return openTest(t, dir, openBeneath), dir
}

// replace sets a variable until the test ends.
func replace[T any](t *testing.T, variable *T, value T) {
	old := *variable
	*variable = value
	t.Cleanup(func() { *variable = old })
}

// tryOpen opens a file as another program does.
func tryOpen(path string, access, share uint32) (windows.Handle, error) {
	return windows.CreateFile(windows.StringToUTF16Ptr(path), access, share, nil, windows.OPEN_EXISTING,
		windows.FILE_FLAG_BACKUP_SEMANTICS, 0)
}

// holdOpen keeps a file open until release is called, or the test ends.
func holdOpen(t *testing.T, path string, access, share uint32) (release func()) {
	t.Helper()
	h, err := tryOpen(path, access, share)
	must(t, err)
	release = sync.OnceFunc(func() { windows.CloseHandle(h) })
	t.Cleanup(release)
	return release
}

func lstat(t *testing.T, r *Root, path string) Info {
	t.Helper()
	info, err := r.Lstat(path)
	must(t, err)
	return info
}

func errorOf[T any](_ T, err error) error { return err }

func wantNames(t *testing.T, r *Root, dir string, want ...string) {
	t.Helper()
	entries, err := r.ReadDir(dir)
	must(t, err)
	var got []string
	for _, e := range entries {
		got = append(got, e.Name)
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		t.Errorf("%s has %q, want %q", dir, got, want)
	}
}

func isHidden(t *testing.T, path string) bool {
	t.Helper()
	attributes, err := windows.GetFileAttributes(windows.StringToUTF16Ptr(path))
	must(t, err)
	return attributes&windows.FILE_ATTRIBUTE_HIDDEN != 0
}

func TestErrorsAreThoseOfUnix(t *testing.T) {
	r, dir := rootWith(t, "d/f", "g")
	for name, c := range map[string]struct{ got, want error }{
		"absent":            {errorOf(r.Lstat("none/f")), syscall.ENOENT},
		"below a file":      {errorOf(r.Lstat("g/f")), syscall.ENOTDIR},
		"open a directory":  {errorOf(r.Open("d")), ErrNotRegular},
		"create again":      {errorOf(r.Create("t", "G", 0o600)), syscall.EEXIST},
		"create over a dir": {errorOf(r.Create("t", "d", 0o600)), syscall.EEXIST},
		"mkdir again":       {r.Mkdir("t", "g", 0o700), syscall.EEXIST},
		"mkdir in a file":   {r.MkdirAll("t", "g/x/y", 0o700), syscall.ENOTDIR},
		"remove a dir":      {r.Remove("t", "d"), syscall.EISDIR},
		"rmdir a file":      {r.RemoveDir("t", "g"), syscall.ENOTDIR},
		"rmdir, not empty":  {r.RemoveDir("t", "d"), syscall.ENOTEMPTY},
		"move over":         {r.Move("t", "g", "d/f"), syscall.EEXIST},
		"move onto itself":  {r.Move("t", "g", "g"), syscall.EEXIST},
		"move nothing":      {r.Move("t", "none", "g"), syscall.ENOENT},
		"link over":         {r.Link("t", "g", "d/f"), syscall.EEXIST},
		"swap with nothing": {r.Exchange("t", "g", "none"), syscall.ENOENT},
		"symlink":           {r.Symlink("t", "g", "l"), syscall.EOPNOTSUPP},
		"readlink":          {errorOf(r.Readlink("g")), syscall.EINVAL},
		"chown":             {r.Chown("t", "g", 1, 1), errors.ErrUnsupported},
		"root is a file":    {errorOf(Open(dir + "/g")), syscall.ENOTDIR},
		"disk full":         {translate(windows.STATUS_DISK_FULL), syscall.ENOSPC},
		"other volume":      {translate(windows.STATUS_NOT_SAME_DEVICE), syscall.EXDEV},
	} {
		wantError(t, name, c.got, c.want)
	}
	refused, err := r.SetXattrs("t", "g", []Xattr{{"user.a", nil}})
	if err != nil || len(refused) != 1 {
		t.Errorf("SetXattrs = %v, %v, want one refusal", refused, err)
	}
}

func TestLostDriveIsNoDeletion(t *testing.T) {
	for _, status := range []error{windows.STATUS_BAD_NETWORK_PATH, windows.STATUS_NO_SUCH_DEVICE, windows.STATUS_REDIRECTOR_NOT_STARTED} {
		if errors.Is(translate(status), fs.ErrNotExist) {
			t.Errorf("%v counts as a missing file", status)
		}
	}
}

func TestInfo(t *testing.T) {
	r, dir := rootWith(t)
	const mtime = 1_000_000_000_123_456_789
	made, err := r.WriteFile("t", "f", []byte("content"), 0o755, mtime)
	must(t, err)
	if info := lstat(t, r, "f"); info != made || info.Mode != 0o644 || info.Size != 7 || info.MTime != mtime-89 || info.CTime <= mtime {
		t.Errorf("Lstat = %+v, WriteFile = %+v", info, made)
	}
	must(t, r.Link("t", "f", "second"))
	info := lstat(t, r, "second")
	if byPath, err := StatPath(dir + "/f"); err != nil || byPath != info || info.Inode != made.Inode || info.Links != 2 {
		t.Errorf("StatPath = %+v, Lstat of a link = %+v", byPath, info)
	}
	if stats, err := r.StatDir("."); err != nil || len(stats) != 2 || stats[0].Info != info {
		t.Errorf("StatDir = %+v, %v", stats, err)
	}
	f, err := r.Open("f")
	must(t, err)
	must(t, errors.Join(iotest.TestReader(f, []byte("content")), f.Close(), r.InPlace()))
	if free, err := r.Free(); err != nil || free == 0 {
		t.Errorf("Free = %d, %v", free, err)
	}
	born := Birth(dir)
	must(t, r.SetMTime("t", ".", mtime))
	if now := Birth(dir); born != 0 && now != born {
		t.Errorf("Birth has changed from %d to %d", born, now)
	}
	if early, late := fileTime(1).nanoseconds(), fileTime(math.MaxInt64).nanoseconds(); !IsClampedTime(early) || !IsClampedTime(late) || fileTimeOf(-1).nanoseconds() != -100 {
		t.Errorf("times are not clamped and rounded down: %d, %d", early, late)
	}
}

func TestOwnDirIsMovedWhileOpen(t *testing.T) {
	r, dir := rootWith(t)
	must(t, r.Mkdir("t", "tmp", 0o700))
	d, err := r.OpenOwnDir("tmp")
	must(t, err)
	defer d.Close()
	must(t, errorOf(d.WriteFile("t", "tmp/f", []byte("x"), 0o444, 1e9)))
	if info, err := d.Finish("t", 0o555, 2e18); err != nil || info.MTime != 2e18 || info.Mode != 0o755 {
		t.Errorf("Finish = %+v, %v", info, err)
	}
	must(t, r.Move("t", "tmp", "final"))
	wantContent(t, dir+"/final/f", "x")
}

func TestRefusedNames(t *testing.T) {
	r, _ := rootWith(t, "a", "dot")
	for _, name := range []string{"a:b", "aux.c", "dot.", `..\out`, "*", "\xff"} {
		for _, err := range []error{
			errorOf(r.Create("t", name, 0o600)), r.Mkdir("t", name, 0o700), r.Move("t", "a", name), r.Link("t", "a", name),
		} {
			if !errors.Is(err, syscall.EILSEQ) || errors.Is(err, fs.ErrNotExist) {
				t.Errorf("creating %q: got %v, want only EILSEQ", name, err)
			}
		}
		for _, err := range []error{errorOf(r.Lstat(name)), errorOf(r.Open(name + "/f")), r.Remove("t", name)} {
			wantError(t, name, err, syscall.EILSEQ)
			wantError(t, name, err, fs.ErrNotExist)
		}
	}
	wantNames(t, r, ".", "a", "dot")
}

func TestExactCase(t *testing.T) {
	r, dir := rootWith(t, "tmp/x", "Dir/foo")
	if folds, err := r.FoldsNames("t", "tmp"); !folds || err != nil {
		t.Fatalf("FoldsNames = %v, %v", folds, err)
	}
	r.ExactNames("tmp")
	for path, found := range map[string]string{"Dir/FOO": "Dir/foo", "dir/foo": "Dir"} {
		for _, err := range []error{errorOf(r.Lstat(path)), errorOf(r.Open(path)), r.Remove("t", path), r.Exchange("t", "tmp/x", path)} {
			if other, ok := errors.AsType[*OtherSpelling](err); !ok || other.Found != found {
				t.Errorf("%s: got %v, want the spelling %s", path, err, found)
			}
		}
	}
	wantError(t, "a second spelling", r.Move("t", "tmp/x", "Dir/Foo"), fs.ErrExist)
	must(t, r.Move("t", "Dir/foo", "Dir/FOO"))
	must(t, r.Move("t", "Dir", "DIR"))
	wantNames(t, r, ".", "DIR", "tmp")
	wantNames(t, r, "DIR", "FOO")
	wantContent(t, dir+"/DIR/FOO", "Dir/foo")
}

func TestShortNames(t *testing.T) {
	r, dir := rootWith(t, ".resonate/marker", "REAL~1", "f")
	buf := make([]uint16, 1024)
	must(t, errorOf(windows.GetShortPathName(windows.StringToUTF16Ptr(dir+`\.resonate`), &buf[0], uint32(len(buf)))))
	alias := windows.UTF16ToString(buf)
	if alias = alias[strings.LastIndexByte(alias, '\\')+1:]; alias == ".resonate" {
		t.Skip("this volume has no short names")
	}
	must(t, errorOf(os.Stat(dir+"/"+alias+"/marker")))
	for _, err := range []error{
		errorOf(r.Open(alias + "/marker")), errorOf(r.Lstat(strings.ToLower(alias))), errorOf(r.Create("t", alias+"/new", 0o600)),
		r.Move("t", alias, "away"), r.SetMTime("t", alias, 1), r.Exchange("t", "f", alias),
	} {
		if !errors.Is(err, syscall.EILSEQ) || !strings.Contains(err.Error(), `short name of ".resonate"`) {
			t.Errorf("got %v, want the alias refused", err)
		}
	}
	wantError(t, "move to the alias", r.Move("t", "f", alias), fs.ErrExist)
	r.ExactNames(".resonate")
	if other, ok := errors.AsType[*OtherSpelling](errorOf(r.Lstat(alias))); !ok || other.Found != ".resonate" {
		t.Errorf("with exact names: got %v, want the spelling .resonate", other)
	}
	lstat(t, r, "REAL~1")
	wantNames(t, r, ".resonate", "marker")
}

func TestLongPaths(t *testing.T) {
	r, _ := rootWith(t, "new")
	r.ExactNames("tmp")
	dir := strings.Repeat("0123456789/", 50) + strings.Repeat("e", maxElement)
	path := dir + "/" + strings.Repeat("f", maxElement)
	must(t, r.MkdirAll("t", dir, 0o700))
	must(t, errorOf(r.WriteFile("t", dir+"/old", nil, 0o600, 0)))
	must(t, errors.Join(r.Move("t", dir+"/old", path), r.Exchange("t", "new", path), r.Sync(path)))
	if size := lstat(t, r, path).Size; size != 3 {
		t.Errorf("the size is %d, want 3", size)
	}
	must(t, errors.Join(r.Remove("t", path), r.RemoveDir("t", dir)))
}

// pretend makes the files at some paths look like reparse points.
func pretend(t *testing.T, r *Root, types map[string]windowsType) {
	byInode, actual := make(map[uint64]windowsType), typeOf
	for path, as := range types {
		byInode[lstat(t, r, path).Inode] = as
	}
	replace(t, &typeOf, func(fd int) (windowsType, basicInfo, error) {
		is, basic, err := actual(fd)
		if _, inode, _ := identify(fd); byInode[inode].isReparsePoint() {
			is = byInode[inode]
		}
		return is, basic, err
	})
}

func TestReparsePoints(t *testing.T) {
	r, _ := rootWith(t, "junction/f", "link", "drive/dedup", "drive/cloud")
	pretend(t, r, map[string]windowsType{
		"junction": junction, "link": fileLink, "drive": cloudDir, "drive/dedup": deduplicated, "drive/cloud": cloudFile,
	})
	for _, path := range []string{"junction", "link"} {
		if kind := lstat(t, r, path).Kind; kind != Symlink {
			t.Errorf("%s is a %v", path, kind)
		}
		wantError(t, "Readlink", errorOf(r.Readlink(path)), ErrNoSymlinks)
		for _, err := range []error{
			errorOf(r.Open(path)), errorOf(r.ReadDir(path)), errorOf(r.Lstat(path + "/f")), r.Mkdir("t", path+"/d", 0o700),
		} {
			wantError(t, path, err, ErrOutside)
		}
	}
	wantNames(t, r, "drive", "cloud", "dedup")
	f, err := r.OpenFile("drive/dedup")
	must(t, err)
	defer f.Close()
	if got, err := io.ReadAll(f); string(got) != "drive/dedup" {
		t.Errorf("read %q, %v", got, err)
	}
	if info := lstat(t, r, "drive/cloud"); !info.CloudOnly || info.Kind != File {
		t.Errorf("Lstat = %+v, want a cloud-only file", info)
	}
	for _, err := range []error{errorOf(r.Open("drive/cloud")), errorOf(r.OpenFile("drive/cloud")), errorOf(r.Reopen("t", "drive/cloud"))} {
		if !errors.Is(err, ErrCloudOnly) || errors.Is(err, fs.ErrNotExist) {
			t.Errorf("got %v, want ErrCloudOnly", err)
		}
	}
}

func TestReadOnlyFiles(t *testing.T) {
	r, dir := rootWith(t, "d/f", "new", "old")
	for _, path := range []string{"d", "d/f", "old"} {
		must(t, r.Chmod("t", path, 0o555))
	}
	if file, dir := lstat(t, r, "d/f").Mode, lstat(t, r, "d").Mode; file != 0o444 || dir != 0o755 {
		t.Errorf("the modes are %o and %o, want 444 and 755", file, dir)
	}
	must(t, errors.Join(r.SetMTime("t", "d/f", 1e9), r.Link("t", "old", "second"), r.Exchange("t", "new", "d/f")))
	wantContent(t, dir+"/d/f", "new")
	if mode := lstat(t, r, "d/f").Mode; mode != 0o644 {
		t.Errorf("the new version has the mode %o, want its own", mode)
	}
	must(t, errors.Join(r.Move("t", "new", "history"), r.Remove("t", "history")))
	must(t, r.at("old", func(p nameInDir) error { // as on FAT
		return p.with(toRename, func(fd int) error { return deleteOnClose(fd, attrReadOnly) })
	}))
	if mode := lstat(t, r, "second").Mode; mode != 0o444 {
		t.Errorf("the other name of a removed file has the mode %o, want 444", mode)
	}
	wantNames(t, r, ".", "d", "second")
}

func TestHide(t *testing.T) {
	r, dir := rootWith(t, "state/f")
	must(t, r.Hide("t", "state"))
	if !isHidden(t, dir+"/state") {
		t.Error("it is not hidden")
	}
}

func TestLock(t *testing.T) {
	r, dir := rootWith(t, "lock")
	first, err := r.Lock("t", "lock")
	must(t, err)
	wantError(t, "a second lock", errorOf(r.Lock("t", "lock")), ErrLocked)
	wantContent(t, dir+"/lock", "lock")
	must(t, first.Close())
	again, err := r.Lock("t", "lock")
	must(t, err)
	must(t, again.Close())
}
