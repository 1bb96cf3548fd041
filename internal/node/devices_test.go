package node

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net"
	"net/netip"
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
	"golang.org/x/crypto/ssh"

	"resonate/internal/control"
	"resonate/internal/engine/replica"
	"resonate/internal/engine/state/auditlog"
	"resonate/internal/folder"
	"resonate/internal/network/members"
	"resonate/internal/reconcile"
	"resonate/internal/test/level"
	"resonate/internal/test/safety"
	"resonate/pkg/fs/atime"
	"resonate/pkg/fs/safefs"
	"resonate/syncproto/sshconn"
)

// A testPhone is a device with one connection.
type testPhone struct {
	*sftp.Client
	t     testing.TB
	m     *testNode
	login control.NewDevice
	conn  *ssh.Client
}

func (m *testNode) addPhone(name string, readOnly bool) *testPhone {
	m.t.Helper()
	login, err := Devices{m.Node}.Add(m.t.Context(), name, "", readOnly)
	if err != nil {
		m.t.Fatal(err)
	}
	p := &testPhone{t: m.t, m: m, login: login}
	p.connect()
	return p
}

func (p *testPhone) dial(addr, user, password string) (*ssh.Client, error) {
	key, _, _, _, err := ssh.ParseAuthorizedKey([]byte(p.login.HostKey))
	p.must(err)
	conn, err := ssh.Dial("tcp", addr, &ssh.ClientConfig{User: user, Auth: []ssh.AuthMethod{ssh.Password(password)}, HostKeyCallback: ssh.FixedHostKey(key)})
	if err == nil {
		p.t.Cleanup(func() { conn.Close() })
	}
	return conn, err
}

// connect drops the connection, and makes a new one.
func (p *testPhone) connect() { p.t.Helper(); p.must(p.connectAt(p.m.address())) }

func (p *testPhone) connectAt(addr string) (err error) {
	if p.conn != nil {
		p.conn.Close()
	}
	if p.conn, err = p.dial(addr, p.login.Name, p.login.Password); err == nil {
		p.Client, err = sftp.NewClient(p.conn)
	}
	return err
}

func (p *testPhone) must(errs ...error) {
	p.t.Helper()
	if err := errors.Join(errs...); err != nil {
		p.t.Fatal(err)
	}
}

const replace = os.O_WRONLY | os.O_CREATE | os.O_TRUNC

func (p *testPhone) put(path, content string) error { return p.write(path, replace, content) }

func (p *testPhone) write(path string, flags int, content string) error {
	f, err := p.OpenFile(path, flags)
	if err != nil {
		return err
	}
	_, err = f.Write([]byte(content))
	return errors.Join(err, f.Close())
}

// begin writes the start of a file, and leaves it open.
func (p *testPhone) begin(path, content string) *sftp.File {
	p.t.Helper()
	f, err := p.OpenFile(path, replace)
	p.must(err)
	_, err = f.Write([]byte(content))
	p.must(err)
	return f
}

func (p *testPhone) get(path string) string {
	f, err := p.Open(path)
	if err != nil {
		return err.Error()
	}
	defer f.Close()
	content, _ := io.ReadAll(f)
	return string(content)
}

func (p *testPhone) ls(dir string) string {
	p.t.Helper()
	entries, err := p.ReadDir(dir)
	p.must(err)
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	slices.Sort(names)
	return strings.Join(names, " ")
}

// listed returns the files of a folder as PATH=CONTENT, without its rules. A conflict copy is PATH!=CONTENT.
func (m *testNode) listed() string {
	var all []string
	fs.WalkDir(os.DirFS(m.dir), ".", func(path string, e fs.DirEntry, err error) error {
		if path == folder.StateDir {
			return fs.SkipDir
		}
		if err == nil && e.Type().IsRegular() && e.Name() != ".resonateignore" {
			content, _ := os.ReadFile(filepath.Join(m.dir, path))
			if c, ok := reconcile.ParseCopy(path); ok {
				path = c.Path + "!"
			}
			all = append(all, path+"="+string(content))
		}
		return nil
	})
	slices.Sort(all)
	return strings.Join(all, " ")
}

func (m *testNode) wantListed(want string) {
	m.t.Helper()
	if got := m.listed(); got != want {
		safety.Fatalf(m.t, "%s has %q, want %q", m.name, got, want)
	}
}

func (m *testNode) awaitListed(want string) {
	m.t.Helper()
	eventually(m.t, m.name+" has "+want, func() string { return unless(m.listed() == want, "it has "+m.listed()) })
}

// keeps reports whether the history of a path has a content.
func (m *testNode) keeps(path, content string) bool {
	list, _ := m.replica.History(m.t.Context(), path)
	return slices.ContainsFunc(list, func(k control.Kept) bool {
		got, _ := os.ReadFile(filepath.Join(m.dir, k.File))
		return string(got) == content
	})
}

func (m *testNode) restart() {
	m.end()
	m.start()
}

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
		t.Skip("this disk does not record reads")
	}
	upload("after a read\nphone\n")
	m.write("f", "after a read\nstale\n")
	settled(t, m, laptop)
	if got := laptop.listed(); !strings.Contains(got, "phone") || !strings.Contains(got, "stale") {
		safety.Errorf(t, "the laptop has %q, want both edits", got)
	}
}

func TestDeviceReach(t *testing.T) {
	t.Parallel()
	const rules = "*.key\n/private/\n/dir/token\n"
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
		if _, err := (Devices{newMachine(t, "other", nil, tuned(tune)).Node}).Add(t.Context(), "phone", "", false); err == nil {
			t.Error("a folder without all files takes a device")
		}
	}
}

func TestDeviceLogins(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	h := newHost(t, t.TempDir(), PortOptions{})
	m := newMachine(t, "alone", map[string]string{"f": "alone"}, func(m *testNode) { m.home = h.home })
	m.serveControl()
	plainKey := func() (kind string) {
		ssh.Dial("tcp", h.Addr().String(), &ssh.ClientConfig{HostKeyCallback: func(_ string, _ net.Addr, key ssh.PublicKey) error {
			kind = key.Type()
			return nil
		}})
		return kind
	}
	before := plainKey()
	p := m.addPhone("phone", false)
	if key, _ := answerAt(t, sshconn.TCP(m.address()), sshconn.Tag{}); key != m.replica.Members().Key() || key == (members.Key{}) {
		t.Error("a node does not see the node's key")
	}
	p.must(p.connectAt(h.Addr().String()), p.put("g", "through the host"))
	m.wantListed("f=alone g=through the host")
	_, wrongName := p.dial(m.address(), "tablet", p.login.Password)
	_, wrongPassword := p.dial(m.address(), "phone", "")
	if wrongName == nil || wrongPassword == nil || wrongName.Error() != wrongPassword.Error() {
		t.Errorf("a wrong name: %v; a wrong password: %v", wrongName, wrongPassword)
	}
	if _, err := (Devices{m.Node}).Take("phone", netip.MustParseAddrPort("192.0.2.1:7373")); err == nil {
		t.Error("the folder serves at an address on which it does not listen")
	}
	if _, err := (Devices{newMachine(t, "hosted", nil, h.hosted).Node}).Add(t.Context(), "phone", "", false); err == nil {
		t.Error("two folders have a device of one name")
	}

	p.must(Devices{m.Node}.Remove(t.Context(), "phone"))
	eventually(t, "the connection ends", func() string {
		_, err := p.Stat("f")
		return unless(err != nil, "it is open")
	})
	if got := plainKey(); got != before || got != ssh.KeyAlgoED25519 {
		t.Errorf("without a device the port has a key of type %s, and had %s", got, before)
	}
}

// TestDeviceLimits uses all sessions and files that a device may have, and asks for downloads that it never reads.
func TestDeviceLimits(t *testing.T) {
	level.Slow(t)
	if level.RanAlone(t) {
		return
	}
	const sessions, files, maxHeap = 32, 64, 96 << 20
	m := newMachine(t, "desktop", map[string]string{"f": strings.Repeat("x", 1<<20)})
	heap := func() int64 {
		var s runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&s)
		return int64(s.HeapAlloc)
	}
	p := m.addPhone("phone", false)
	before := heap()
	for i := 1; i < sessions; i++ {
		c, err := sftp.NewClient(p.conn)
		p.must(err)
		for j := range files {
			f, err := c.Create(fmt.Sprint(i, "-", j))
			p.must(err)
			_, err = f.Write([]byte("x"))
			p.must(err)
		}
		if _, err := c.Open("f"); err == nil || !strings.Contains(err.Error(), "64 open files") {
			t.Fatalf("one file too many: got %v", err)
		}
	}
	if _, err := sftp.NewClient(p.conn); err == nil || !strings.Contains(err.Error(), "32 sessions") {
		t.Errorf("one session too many: got %v", err)
	}
	m.addPhone("tablet", false).get("f")

	requests := slices.Concat(openForReading("f"), bytes.Repeat(packet(5, uint32(2), "1", uint64(0), uint32(1<<20)), 5000))
	stream, client := net.Pipe()
	go m.replica.Devices.Serve(t.Context(), replica.DeviceLogin{Name: "deaf", State: t.TempDir()}, stream)
	go io.CopyN(io.Discard, client, 1<<20)
	client.SetWriteDeadline(time.Now().Add(time.Second))
	if _, err := client.Write(requests); err == nil {
		t.Error("a session takes requests without end, although its answers are not read")
	}
	if used := heap() - before; used > maxHeap {
		t.Errorf("the sessions and their clients take %d MiB, want at most %d", used>>20, maxHeap>>20)
	} else {
		t.Logf("the sessions and their clients take %d MiB", used>>20)
	}
}

func TestDeviceBandwidth(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	const rate, size = 1 << 20, 1 << 19
	m := newMachine(t, "desktop", nil, tuned(func(o *Options) { o.MaxSend, o.MaxRecv = rate, rate }))
	p := m.addPhone("phone", false)
	for _, transfer := range []func(){func() { p.must(p.put("f", strings.Repeat("x", size))) }, func() { p.get("f") }} {
		began := time.Now()
		if transfer(); time.Since(began) < 400*time.Millisecond {
			t.Errorf("%d bytes took %v at %d bytes a second", size, time.Since(began), rate)
		}
	}
}

// packet returns an SFTP packet with fields that are strings or numbers.
func packet(kind byte, fields ...any) []byte {
	b := []byte{0, 0, 0, 0, kind}
	for _, f := range fields {
		if text, ok := f.(string); ok {
			b = append(binary.BigEndian.AppendUint32(b, uint32(len(text))), text...)
		} else {
			b, _ = binary.Append(b, binary.BigEndian, f)
		}
	}
	binary.BigEndian.PutUint32(b, uint32(len(b)-4))
	return b
}

func openForReading(path string) []byte { return packet(3, uint32(1), path, uint32(1), uint32(0)) }

type recordedStream struct {
	io.Reader
	io.Writer
}

func (recordedStream) Close() error { return nil }

func FuzzDeviceSession(f *testing.F) {
	const id, handle = uint32(1), "1"
	read, shut := packet(5, id, handle, uint64(0), uint32(100)), packet(4, id, handle)
	f.Add(slices.Concat(packet(1, uint32(3)), openForReading("a.key"), read, shut))
	f.Add(slices.Concat(packet(3, id, "f.tmp", uint32(0x1b), uint32(0)), packet(6, id, handle, uint64(1<<63), "x"), read, shut, packet(18, id, "f.tmp", "g")))
	f.Add(slices.Concat(packet(11, id, "/"), packet(12, id, handle), read, packet(9, id, "f", uint32(9), uint64(1<<63)), packet(13, id, "a.key")))
	f.Add(slices.Concat(packet(14, id, "d", uint32(0)), packet(200, id, "posix-rename@openssh.com", "d", "d/e"), packet(15, id, "d\x00")))
	m := newMachine(f, "desktop", map[string]string{".resonateignore": "*.key\n", "a.key": "top secret", "f": "shared"})
	login := replica.DeviceLogin{Name: "phone", State: f.TempDir()}
	f.Fuzz(func(t *testing.T, requests []byte) {
		var answers logBuffer
		m.replica.Devices.Serve(context.Background(), login, recordedStream{bytes.NewReader(requests), &answers})
		secret, _ := os.ReadFile(filepath.Join(m.dir, "a.key"))
		if string(secret) != "top secret" || strings.Contains(answers.String(), "top secret") && !bytes.Contains(requests, secret) {
			t.Errorf("the ignored file has %q, and the answers are %q", secret, answers.String())
		}
	})
}
