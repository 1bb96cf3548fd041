package node

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/replica"
	"resonate/internal/engine/state/auditlog"
	"resonate/internal/test/level"
	"resonate/internal/test/safety"
	"resonate/pkg/fs/safefs"
)

func TestDeviceReach(t *testing.T) {
	t.Parallel()
	const rules = "*.key\n*.tmp\n/private/\n/dir/token\n"
	m := prepareMachine(t, "desktop", map[string]string{".resonateignore": rules, "f": "shared", "a.key": "secret"})
	for _, dir := range []string{"private", "dir", "unselected"} {
		if err := os.Mkdir(filepath.Join(m.dir, dir), 0o755); err != nil {
			t.Fatal(err)
		}
		m.write(dir+"/token", "secret")
	}
	m.write("../outside", "secret")
	_ = os.Symlink("../outside", filepath.Join(m.dir, "link")) // Windows may refuse
	_ = os.Symlink("..", filepath.Join(m.dir, "up"))
	m.start()
	p := m.addPhone("phone", false)
	p.must(m.replica.Select(t.Context(), control.SelectionChange{Remove: []string{"unselected"}}))
	before := m.listed()
	if got := p.ls("/") + "|" + p.ls("dir") + "|" + p.ls("/../.."); got != ".resonateignore dir f||.resonateignore dir f" {
		t.Errorf("the phone sees %q", got)
	}
	hidden := []string{"a.key", "private", "private/token", "dir/token", "unselected/token", "link", "up/outside", "../outside", ".resonate", ".resonate/marker"}
	for _, path := range hidden {
		_, statErr := p.Lstat(path)
		_, openErr := p.Open(path)
		_, listErr := p.ReadDir(path)
		_, linkErr := p.ReadLink(path)
		for _, err := range []error{statErr, openErr, listErr, linkErr, p.Rename(path, "stolen"), p.Chtimes(path, time.Now(), time.Now())} {
			if !errors.Is(err, fs.ErrNotExist) {
				safety.Errorf(t, "%s: got %v, want that it does not exist", path, err)
			}
		}
	}
	p.must(p.put("x.tmp", "!*"))
	for _, path := range slices.Concat(hidden[:7], hidden[8:], []string{".resonateignore", "dir/.gitignore", "dir/.RESONATEIGNORE", "dir/.resonate"}) {
		for i, err := range []error{p.put(path, "x"), p.Truncate(path, 0), p.PosixRename("f", path), p.PosixRename("x.tmp", path), p.Remove(path)} {
			if err == nil {
				safety.Errorf(t, "%s: change %d is not refused", path, i)
			}
		}
	}
	for what, err := range map[string]error{
		"a rename that exposes a file": p.Rename("dir", "other"), "a rename of the rules": p.Rename(".resonateignore", "rules"),
		"a symbolic link": p.Symlink("a.key", "l"), "a hard link": p.Link("a.key", "l"), "an ignored directory": p.Mkdir("b.key"),
		"a directory with an ignored file": p.RemoveDirectory("dir"), "the folder": p.RemoveDirectory("/"),
	} {
		if err == nil {
			safety.Errorf(t, "%s is not refused", what)
		}
	}
	m.wantListed(before)

	session, err := p.conn.NewSession()
	p.must(err)
	_, forwardErr := p.conn.Dial("tcp", m.address())
	_, listenErr := p.conn.Listen("tcp", "127.0.0.1:0")
	if slices.Contains([]error{session.Shell(), session.Start("true"), session.RequestSubsystem("other"), forwardErr, listenErr}, nil) {
		t.Error("the device gets more than SFTP")
	}
}

func TestDeviceKeepsAttributes(t *testing.T) {
	t.Parallel()
	if runtime.GOOS == "windows" {
		t.Skip("no modes")
	}
	m := newMachine(t, "desktop", map[string]string{"f": "old"})
	p := m.addPhone("phone", false)
	root, err := safefs.Open(m.dir)
	p.must(err)
	defer root.Close()
	root.SetXattrs("test", "f", []safefs.Xattr{{Name: "user.tag", Value: []byte("red")}}) // the disk may have none
	root.Chown("test", "f", 1234, 1234)                                                   // only root may
	p.must(root.Chmod("test", "f", 0o600))
	describe := func() string {
		info, _ := root.Lstat("f")
		xattrs, _, _ := root.Xattrs("f")
		return fmt.Sprint(info.Mode, info.UID, info.GID, xattrs)
	}
	want, at := describe(), time.Unix(1e9, 0)
	p.get("f")
	f := p.begin("f.part", "new")
	p.must(f.Chmod(0o777), p.Chtimes("f.part", at, at), f.Close(), p.PosixRename("f.part", "f"), p.Chmod("f", 0o777), p.Chown("f", 1, 1))
	if info, _ := root.Lstat("f"); describe() != want || info.MTime != at.UnixNano() {
		t.Errorf("got %s at %d, want %s at %d", describe(), info.MTime, want, at.UnixNano())
	}
	if st, err := p.StatVFS("/"); err != nil || st.TotalSpace() == 0 {
		t.Errorf("statvfs: got %v, %v", st, err)
	}

	_, err = m.replica.Audit(t.Context())
	found := false
	auditlog.Read(m.replica.State(), "f", time.Time{}, func(a control.Audited) error {
		found = found || a.Kind == "device" && a.Device == "phone"
		return nil
	})
	if !found || !strings.Contains(m.log.String(), "device=phone") {
		t.Errorf("the audit (%v, %v) or the log lacks the device's name", found, err)
	}
}

func TestDeviceRespectsLocks(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	desktop, laptop := newMachine(t, "desktop", map[string]string{"f": "old"}), newMachine(t, "laptop", nil)
	laptop.joins(desktop)
	settled(t, desktop, laptop)
	p := desktop.addPhone("phone", false)
	p.get("f")
	early := p.begin("f", "early")
	var lock control.Lock
	eventually(t, "the lock", func() string {
		var err error
		lock, err = laptop.Locks().Lock(t.Context(), control.LockRequest{Resource: control.Resource{Path: "f"}, TTL: time.Hour, Wait: time.Minute})
		return unless(err == nil, fmt.Sprint(err))
	})
	for i, err := range []error{early.Close(), p.put("f", "new"), p.RemoveDirectory("f"), p.Remove("f"), p.Rename("f", "g")} {
		if err == nil {
			safety.Errorf(t, "change %d of a locked file is not refused", i)
		}
	}
	if desktop.wantListed("f=old"); !desktop.keeps("f", "early") {
		safety.Errorf(t, "the refused upload is not in the history")
	}
	p.must(laptop.Locks().Unlock(t.Context(), lock.ID), p.put("f", "new"))
}

func TestDeviceRespectsLocksOfItsServer(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "desktop", nil)
	p := m.addPhone("phone", false)
	p.must(p.Mkdir("d"), p.put("d/f", "old"))
	var lock control.Lock
	eventually(t, "the lock", func() string {
		var err error
		lock, err = m.Locks().Lock(t.Context(), control.LockRequest{Resource: control.Resource{Path: "d/f"}, TTL: time.Hour, Wait: time.Minute})
		return unless(err == nil, fmt.Sprint(err))
	})
	for i, err := range []error{p.put("d/f", "new"), p.Remove("d/f"), p.Rename("d/f", "g"), p.Rename("d", "e")} {
		if err == nil {
			safety.Errorf(t, "change %d of a locked file is not refused", i)
		}
	}
	p.must(p.put("d/other", "free"), m.Locks().Unlock(t.Context(), lock.ID), p.put("d/f", "new"))
}

func TestDeviceThatOnlyReads(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "desktop", map[string]string{"f": "old"})
	tv, phone := m.addPhone("tv", true), m.addPhone("phone", false)
	onlyReads := func(p *testPhone) {
		t.Helper()
		for i, err := range []error{p.put("f", "x"), p.put("f.tmp", "x"), p.Mkdir("d"), p.Rename("f", "g"), p.Truncate("f", 0), p.Remove("f")} {
			if !errors.Is(err, fs.ErrPermission) {
				safety.Errorf(t, "change %d of %s: got %v, want a refusal", i, p.login.Name, err)
			}
		}
		if got := p.get("f"); got != "old" {
			t.Errorf("%s reads %q", p.login.Name, got)
		}
	}
	onlyReads(tv)
	m.tune = append(m.tune, func(o *Options) { o.Folder.Mode = replica.Receive })
	m.restart()
	phone.connect()
	onlyReads(phone)

	for _, tune := range []func(*Options){func(o *Options) { o.Folder.Lazy = true }, func(o *Options) { o.Folder.Witness = true }} {
		if _, err := (Devices{newMachine(t, "other", nil, tuned(tune)).Node}).Add(t.Context(), control.DeviceRequest{Name: "phone"}); err == nil {
			t.Error("a folder without all files takes a device")
		}
	}
}
