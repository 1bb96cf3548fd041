package safefs

import (
	"errors"
	"io/fs"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"

	"golang.org/x/sys/windows"
)

func TestExchangeKinds(t *testing.T) {
	r, dir := rootWith(t, "file", "d/f")
	must(t, r.Exchange("t", "file", "d"))
	wantContent(t, dir+"/d", "file")
	wantContent(t, dir+"/file/f", "d/f")
	must(t, errors.Join(r.Link("t", "d", "same"), r.Exchange("t", "same", "d")))
	wantNames(t, r, ".", "d", "file", "same")
}

func TestExchangeComparesFirst(t *testing.T) {
	r, dir := rootWith(t, "new", "old")
	seen := lstat(t, r, "old")
	unchanged := func(now Info) bool { return now.Inode == seen.Inode && now.Size == seen.Size }
	write(t, dir+"/old", "edited")
	_, _, err := r.ExchangeIf("t", "new", "old", unchanged)
	wantError(t, "after an edit", err, ErrOtherInode)
	wantContent(t, dir+"/old", "edited")
	seen = lstat(t, r, "old")
	_, _, err = r.ExchangeIf("t", "new", "old", unchanged)
	must(t, err)
	wantContent(t, dir+"/old", "new")
}

// At each label a crash would leave a state that recovery knows, and an error undoes the swap.
func TestExchangeAtEachLabel(t *testing.T) {
	fault := errors.New("fault")
	for stop, atPath := range map[Label]string{"swap.held": "", "swap.placed": "tmp/new"} {
		r, dir := rootWith(t, "tmp/new", "old")
		r.SetFault(func(l Label) error {
			if l != stop {
				return nil
			}
			entries, _ := r.ReadDir("tmp")
			held := slices.IndexFunc(entries, func(e Entry) bool { return IsHoldingName(e.Name) })
			if held < 0 || lstat(t, r, "tmp/"+entries[held].Name).Size != int64(len("old")) {
				t.Errorf("%s: the old file is not among %v", l, entries)
			}
			if info, _ := r.Lstat("old"); info.Size != int64(len(atPath)) {
				t.Errorf("%s: the path has %+v, want %q", l, info, atPath)
			}
			return fault
		})
		wantError(t, string(stop), r.Exchange("swap", "tmp/new", "old"), fault)
		wantContent(t, dir+"/old", "old")
		wantContent(t, dir+"/tmp/new", "tmp/new")
		wantNoHold(t, dir)
	}
}

func TestExchangeExcludesWritersAndReplacesNothing(t *testing.T) {
	r, dir := rootWith(t, "tmp/new", "old")
	r.SetFault(func(l Label) error {
		if l == "swap.held" {
			entries, _ := r.ReadDir("tmp")
			held := entries[slices.IndexFunc(entries, func(e Entry) bool { return IsHoldingName(e.Name) })].Name
			wantError(t, "a writer", errorOf(tryOpen(dir+"/tmp/"+held, windows.GENERIC_WRITE, 7)), windows.ERROR_SHARING_VIOLATION)
			write(t, dir+"/old", "saved meanwhile")
		}
		return nil
	})
	wantError(t, "Exchange", r.Exchange("swap", "tmp/new", "old"), fs.ErrExist)
	wantContent(t, dir+"/old", "saved meanwhile")
	if entries, _ := r.ReadDir("tmp"); len(entries) != 2 {
		t.Errorf("got %v, want the new and the old file", entries)
	}
}

func TestExchangeCarriesOver(t *testing.T) {
	r, dir := rootWith(t, "new", "old")
	acl := func(path string) string {
		sd, err := windows.GetNamedSecurityInfo(dir+path, windows.SE_FILE_OBJECT, windows.DACL_SECURITY_INFORMATION)
		must(t, err)
		return sd.String()
	}
	user, err := windows.GetCurrentProcessToken().GetTokenUser()
	must(t, err)
	sd, err := windows.SecurityDescriptorFromString("D:P(A;;FA;;;" + user.User.Sid.String() + ")")
	must(t, err)
	h, err := tryOpen(dir+"/old", windows.WRITE_DAC, 7)
	must(t, err)
	must(t, errors.Join(windows.SetKernelObjectSecurity(h, windows.DACL_SECURITY_INFORMATION, sd), windows.CloseHandle(h)))
	must(t, r.Hide("t", "old"))
	want := acl("/old")
	if want == acl("/new") {
		t.Fatal("the ACL has not changed")
	}
	must(t, r.Exchange("t", "new", "old"))
	wantContent(t, dir+"/old", "new")
	if got := acl("/old"); got != want || !isHidden(t, dir+"/old") {
		t.Errorf("the new version has the ACL %s, want %s, and the hidden attribute", got, want)
	}
}

// refuseRenames makes the directories at some paths act as if a program had something open in them.
func refuseRenames(t *testing.T, r *Root, paths ...string) {
	refused, actual := make(map[uint64]bool), renameOpen
	for _, path := range paths {
		refused[lstat(t, r, path).Inode] = true
	}
	replace(t, &renameOpen, func(fd int, to nameInDir) error {
		if _, inode, _ := identify(fd); refused[inode] {
			return syscall.EACCES
		}
		return actual(fd, to)
	})
}

func TestMoveDirectoryInUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, dir := rootWith(t, "shown/f", "current/f")
		refuseRenames(t, r, "shown")
		wantError(t, "with something open in it", r.Move("t", "shown", "to"), ErrInUse)
		release := holdOpen(t, dir+"/current", windows.GENERIC_READ, windows.FILE_SHARE_READ)
		wantError(t, "as a working directory", r.Move("t", "current", "to"), ErrInUse)
		wantNames(t, r, ".", "current", "shown")
		release()
		must(t, r.Move("t", "current", "to"))
		wantContent(t, dir+"/to/f", "current/f")
	})
}

// Wine derives ACLs from modes, and passes none on. There this shows only that the calls work, and keep the attributes.
func TestInheritRights(t *testing.T) {
	r, dir := rootWith(t, "tmp/file", "tmp/read-only", "closed/other")
	user, err := windows.GetCurrentProcessToken().GetTokenUser()
	must(t, err)
	sd, err := windows.SecurityDescriptorFromString("D:P(A;OICI;FA;;;" + user.User.Sid.String() + ")")
	must(t, err)
	must(t, r.withHandle("closed", func(fd int) error { _, err := setACL(fd, sd); return err }))
	_, err = r.WriteFile("t", "closed/made file", nil, 0o600, 0)
	must(t, errors.Join(err, r.Mkdir("t", "closed/made dir", 0o700), r.Mkdir("t", "tmp/dir", 0o700), r.Chmod("t", "tmp/read-only", 0o400)))
	for _, name := range []string{"file", "dir", "read-only"} {
		must(t, r.InheritRights("t", "tmp/"+name, "closed/"+name))
		must(t, r.Move("t", "tmp/"+name, "closed/"+name))
	}
	for _, name := range []string{"file", "dir"} {
		got, err := r.aclAt("closed/" + name)
		want, wantErr := r.aclAt("closed/made " + name)
		if must(t, errors.Join(err, wantErr)); got.String() != want.String() {
			t.Errorf("the %s has the ACL %s, want %s", name, got, want)
		}
	}
	if lstat(t, r, "closed/read-only").Mode&0o200 != 0 {
		t.Error("a read-only file has become writable")
	}
	wantContent(t, dir+"/closed/file", "tmp/file")
	wantNames(t, r, "tmp")
}
