package node

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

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
			if reads && !desktop.keeps("f", "laptop") {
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
	p.must(p.put("f.tmp", "ignored"), p.Remove("f"), p.put("g.part", "kept"), p.Rename("g", "g.old.part"))
	m.wantListed("f=old g=old")
	if got := m.addPhone("tablet", false).ls("/"); got != ".resonateignore f g" {
		t.Errorf("another device sees %q", got)
	}
	p.conn.Close()
	m.awaitListed("f=old g.part=kept g=old")
	if !m.keeps("f.tmp", "ignored") {
		safety.Errorf(t, "the ignored upload is not in the history")
	}

	p.connect()
	p.must(p.put("h.filepart", "stopped"))
	m.restart()
	m.awaitListed("f=old g.part=kept g=old h.filepart=stopped")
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
