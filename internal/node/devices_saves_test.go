package node

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/pkg/sftp"

	"resonate/internal/test/level"
	"resonate/internal/test/safety"
	"resonate/pkg/fs/atime"
	"resonate/pkg/fs/safefs"
)

// saves are the ways in which apps save the file f.
var saves = map[string]func(p *testPhone) error{
	"overwrite": func(p *testPhone) error { return p.put("f", "phone") },
	"overwrite, then truncate": func(p *testPhone) error {
		f, err := p.OpenFile("f", os.O_WRONLY)
		p.must(err)
		_, err = f.Write([]byte("phone"))
		return errors.Join(err, f.Truncate(5), f.Close())
	},
	"remove": func(p *testPhone) error {
		p.must(p.put("f.tmp", "phone"), p.Remove("f"))
		p.m.wantListed("f=laptop")
		if got := p.ls("/"); got != ".resonateignore f.tmp" {
			p.t.Errorf("the phone sees %q during its save", got)
		}
		return p.Rename("f.tmp", "f")
	},
	"rename aside": func(p *testPhone) error {
		p.must(p.put("f.1.strongbox.tmp", "phone"), p.Rename("f", "f.2.strongbox.tmp"))
		p.m.wantListed("f=laptop")
		return errors.Join(p.Rename("f.1.strongbox.tmp", "f"), p.Remove("f.2.strongbox.tmp"))
	},
	"remove, then upload": func(p *testPhone) error { return errors.Join(p.Remove("f"), p.put("f", "phone")) },
	"remove, after an upload to any name": func(p *testPhone) error {
		return errors.Join(p.put(".giosave1", "phone"), p.Remove("f"), p.Rename(".giosave1", "f"))
	},
	"remove, and wait for the peers": func(p *testPhone) error {
		p.must(p.Remove("f"))
		p.m.wantListed("")
		settled(p.t.(*testing.T), p.m)
		return p.put("f", "phone")
	},
	"keep a backup": func(p *testPhone) error { return errors.Join(p.Rename("f", "f~"), p.put("f", "phone"), p.Remove("f~")) },
	"remove the backup first": func(p *testPhone) error {
		return errors.Join(p.Rename("f", "f~"), p.Remove("f~"), p.put("f", "phone"))
	},
	"rename over it": func(p *testPhone) error {
		return errors.Join(p.put("f.abc.partial", "phone"), p.PosixRename("f.abc.partial", "f"))
	},
	"rename an ordinary file over it": func(p *testPhone) error { return errors.Join(p.put("new", "phone"), p.PosixRename("new", "f")) },
	"rename before the close": func(p *testPhone) error {
		f := p.begin(".f.swap", "phone")
		return errors.Join(p.PosixRename(".f.swap", "f"), f.Close())
	},
}

func TestDeviceSaves(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	desktop := newMachine(t, "desktop", map[string]string{".resonateignore": "*.tmp\n", "f": "phone"})
	laptop := newMachine(t, "laptop", nil)
	laptop.joins(desktop)
	p := desktop.addPhone("phone", false)
	for _, name := range slices.Sorted(maps.Keys(saves)) {
		for _, reads := range []bool{true, false} {
			t.Logf("%s, after a read: %v", name, reads)
			settled(t, desktop, laptop)
			p.get("f")
			laptop.write("f", "laptop")
			desktop.awaitListed("f=laptop")
			want := "f!=laptop f=phone"
			if reads {
				want = "f=phone"
				p.get("f")
			}
			p.must(saves[name](p))
			desktop.wantListed(want)
			settled(t, desktop, laptop)
			laptop.wantListed(want)
			desktop.wantListed(want)
			if reads && !desktop.keeps("f", "laptop") && !desktop.keeps("f~", "laptop") {
				safety.Errorf(t, "the replaced version is not in the history")
			}
			copies, _ := filepath.Glob(filepath.Join(desktop.dir, "f.conflict-*"))
			for _, file := range copies {
				p.must(os.Remove(file))
			}
		}
	}
}

func TestDeviceKnowsWhatItHasRead(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "desktop", map[string]string{"a": "old", "b": "old", "c": "old", "d": "old"})
	p := m.addPhone("phone", false)
	p.get("a")
	p.must(p.Mkdir("dir"), p.Rename("a", "dir/a"))
	f, err := p.Open("b") // only its end
	p.must(err)
	f.ReadAt(make([]byte, 2), 1)
	p.must(f.Close())
	m.addPhone("tablet", false).get("c")
	m.restart()
	p.connect()
	p.must(p.Rename("dir", "moved"), p.put("moved/a", "new"), p.put("b", "new"), p.put("c", "new"), p.put("c", "newer"), p.write("d", os.O_WRONLY|os.O_APPEND, "er"))
	m.wantListed("b!=old b=new c!=old c=newer d=older moved/a=new")
	if p.Rename("b", "c") == nil {
		safety.Errorf(t, "a plain rename has replaced a file")
	}
	if p.must(p.Remove("d")); !m.keeps("d", "older") {
		safety.Errorf(t, "the deleted file is not in the history")
	}
}

func TestDeviceUploadIsWholeOrAbsent(t *testing.T) {
	t.Parallel()
	var full atomic.Bool
	m := newMachine(t, "desktop", map[string]string{"f": "old"}, func(m *testNode) {
		m.fault = func(l safefs.Label) error {
			if l == "upload.write" && full.CompareAndSwap(true, false) {
				return syscall.ENOSPC
			}
			return nil
		}
	})
	p := m.addPhone("phone", false)
	p.get("f")
	p.begin("f", "ha")
	p.begin("new", "ha")
	m.wantListed("f=old")
	if info, err := p.Stat("new"); err != nil || info.Size() != 2 {
		t.Errorf("the session does not see its upload: %v, %v", info, err)
	}
	p.conn.Close()
	m.restart()
	p.connect()
	m.wantListed("f=old")
	if err := p.write("f", os.O_WRONLY|os.O_APPEND, "lf"); err == nil || !strings.Contains(err.Error(), "interrupted") {
		safety.Errorf(t, "resuming: got %v, want a refusal", err)
	}

	f := p.begin("f", "ha")
	full.Store(true)
	f.Write([]byte("lost"))
	f.Write([]byte("lf"))
	if f.Close() == nil || p.begin("f", "ha").Truncate(1<<60) == nil {
		t.Error("a failed write, or a file that is larger than the disk, is no error")
	}
	p.connect()
	m.wantListed("f=old")
	p.must(p.put("f", "whole"))
	eventually(t, "appending works again", func() string {
		return unless(p.put("f", "whole") == nil && p.write("f", os.O_WRONLY|os.O_APPEND, "r") == nil, "refused")
	})
	m.wantListed("f=wholer")
}

func TestDeviceLeavesASave(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "desktop", map[string]string{".resonateignore": "*.tmp\n", "f": "old", "g": "old"})
	p := m.addPhone("phone", false)
	p.must(p.put("f.tmp", "ignored"), p.Remove("f"), p.put("g.tmp", "too"), p.Rename("g", "g.old.tmp"))
	m.wantListed("f=old g=old")
	if got := m.addPhone("tablet", false).ls("/"); got != ".resonateignore f g" {
		t.Errorf("another device sees %q", got)
	}
	p.conn.Close()
	eventually(t, "the ignored upload is in the history", func() string { return unless(m.keeps("f.tmp", "ignored"), "it is not") })
	p.connect()
	if got := p.ls("/"); got != ".resonateignore f g" {
		t.Errorf("the phone sees %q after it has left", got)
	}

	p.must(p.put("h.tmp", "stopped"), p.put("h.part", "synced"))
	m.wantListed("f=old g=old h.part=synced")
	m.restart()
	eventually(t, "the start has kept the staged upload", func() string { return unless(m.keeps("h.tmp", "stopped"), "it has not") })
}

func TestDeviceFillsAFreedName(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "desktop", map[string]string{"a": "a", "b": "b", "private": "unread"})
	p := m.addPhone("phone", false)
	p.must(p.Rename("a", "x"), p.Rename("b", "a"), p.Rename("x", "b"))
	m.wantListed("a=b b=a private=unread")

	p.must(os.Chmod(filepath.Join(m.dir, "private"), 0o600), p.Remove("a"), p.Remove("b"), p.Remove("private"))
	p.begin("private", "interrupted")
	m.restart()
	p.connect()
	p.must(p.put("private", "new"), p.put("private", "newer"))
	m.wantListed("private!=unread private=newer")

	p.must(os.Mkdir(filepath.Join(m.dir, "d"), 0o700))
	m.write("d/f", "first")
	p.must(p.Remove("d/f"), p.RemoveDirectory("d"), p.Mkdir("d"), p.put("d/f", "phone"))
	m.wantListed("d/f!=first d/f=phone private!=unread private=newer")
	m.write("d/f", "second")
	p.must(p.Mkdir("new"), p.put("new/f", "again"), p.Rename("d", "old"), p.Rename("new", "d"), p.RemoveAll("old"))
	m.wantListed("d/f!=second d/f=again private!=unread private=newer")
	for _, path := range []string{"private", "d"} {
		if info, err := os.Stat(filepath.Join(m.dir, path)); runtime.GOOS != "windows" && (err != nil || info.Mode()&0o077 != 0) {
			safety.Errorf(t, "%s is no longer private: %v, %v", path, info.Mode(), err)
		}
	}
}

func TestDeviceSharesAnUpload(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "desktop", map[string]string{"f": "old"})
	p := m.addPhone("phone", false)
	p.get("f")
	open := func(flags int) (*testPhone, *sftp.File) {
		other := &testPhone{t: t, m: m, login: p.login}
		other.connect()
		f, err := other.OpenFile("f", flags)
		p.must(err)
		return other, f
	}
	write := func(f *sftp.File, text string, offset int64) error {
		_, err := f.WriteAt([]byte(text), offset)
		return err
	}
	first := p.begin("f", "aa")
	_, second := open(os.O_WRONLY)
	p.must(write(second, "bb", 2), first.Close())
	m.wantListed("f=old")
	p.must(second.Close())
	m.wantListed("f=aabb")

	// A connection that is lost, but has not been noticed.
	silent := p.begin("f", "lo")
	other, again := open(replace)
	p.must(write(again, "whole", 0), again.Close())
	if write(silent, "st", 2) == nil || silent.Close() == nil {
		t.Error("an upload that has been started again is no error")
	}
	m.wantListed("f=whole")
	p.begin("f", "re")
	if other.write("f", os.O_WRONLY|os.O_APPEND, "line") == nil {
		safety.Errorf(t, "an app has appended to half an upload")
	}
	_, again = open(os.O_WRONLY)
	p.must(write(again, "sumed", 2), again.Close())
	m.wantListed("f=resumed")

	// A connection that is lost with its part.
	other, _ = open(replace)
	_, second = open(os.O_WRONLY)
	p.must(write(second, "bb", 2))
	other.conn.Close()
	eventually(t, "the upload fails", func() string { return unless(write(second, "bb", 2) != nil, "it goes on") })
	if second.Close() == nil {
		safety.Errorf(t, "an upload that lacks a part is no error")
	}
	m.wantListed("f=resumed")
}

func TestDeviceHandleOutlivesItsName(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "desktop", map[string]string{"f": "longer"})
	p := m.addPhone("phone", false)
	p.get("f")
	download, err := p.Open("f")
	p.must(err, p.put("f", "new"))
	upload := p.begin("g", "1234")
	p.must(p.Rename("g", "h"), p.put("g", "other"), upload.Truncate(2))
	for f, want := range map[*sftp.File]int64{download: 6, upload: 2} {
		if info, err := f.Stat(); err != nil || info.Size() != want {
			t.Errorf("the handle of %s: got %v, %v, want %d bytes", f.Name(), info, err, want)
		}
	}
	if download.Truncate(0) == nil {
		safety.Errorf(t, "a handle has truncated the successor of its file")
	}
	p.must(upload.Close())
	m.wantListed("f=new g=other h=12")
}

// TestDeviceUploadUnderAnEditor has a program on the server save what it had read before a phone's upload.
func TestDeviceUploadUnderAnEditor(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	m, laptop := newMachine(t, "desktop", map[string]string{"f": "old\n"}), newMachine(t, "laptop", nil)
	laptop.joins(m)
	p := m.addPhone("phone", false)
	upload := func(content string) {
		m.listed() // the program reads
		p.get("f")
		p.must(p.put("f", content), p.Chtimes("f", time.Now(), time.Now().Add(-time.Hour)))
		settled(t, m, laptop)
	}
	upload("old\nphone\n")
	m.listed()
	m.write("f", "after a read\n")
	settled(t, m, laptop)
	laptop.wantListed("f=after a read\n")

	root, err := safefs.Open(m.dir)
	p.must(err)
	defer root.Close()
	if m.listed(); !atime.WasRead(root, "f") {
		level.Unable(t, "this disk does not record reads")
	}
	upload("after a read\nphone\n")
	m.write("f", "after a read\nstale\n")
	settled(t, m, laptop)
	if got := laptop.listed(); !strings.Contains(got, "phone") || !strings.Contains(got, "stale") {
		safety.Errorf(t, "the laptop has %q, want both edits", got)
	}
}
