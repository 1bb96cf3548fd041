package node

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pkg/sftp"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/internal/network/devices"
	"resonate/internal/test/level"
	"resonate/internal/test/safety"
)

func (m *testNode) abs(path string) string { return filepath.Join(m.dir, path) }

// create is write that makes the directories too.
func (m *testNode) create(path, content string) {
	m.t.Helper()
	if err := os.MkdirAll(filepath.Dir(m.abs(path)), 0o755); err != nil {
		m.t.Fatal(err)
	}
	m.write(path, content)
}

// awaitEnd waits until the login has ended, and checks that it is refused.
func (p *testPhone) awaitEnd() {
	p.t.Helper()
	eventually(p.t, "the login ends", func() string {
		l, err := devices.Find(Devices{p.m.Node}.logins(), p.login.Name)
		return unless(err == nil && l.Describe().Ended, "it is valid")
	})
	if p.connectAt(p.m.address()) == nil {
		safety.Errorf(p.t, "a login that has ended is accepted")
	}
}

func TestDeviceWithOneDirectory(t *testing.T) {
	t.Parallel()
	m := prepareMachine(t, "desktop", map[string]string{".resonateignore": "/ignored/\n", "taxes": "secret"})
	m.create("ignored/f", "secret")
	m.create("a/part/f", "old")
	m.start()
	for _, dir := range []string{"missing", "taxes", "ignored", ".resonate", ".", "..", "a/..", "/a", "a/"} {
		if _, err := (Devices{m.Node}).Add(t.Context(), control.DeviceRequest{Name: "phone", Dir: dir}); !errors.Is(err, control.ErrBadArgument) {
			safety.Errorf(t, "a device for %q: got %v, want a refusal", dir, err)
		}
	}
	p := m.addDevice(control.DeviceRequest{Name: "phone", Dir: "a/part"})
	m.restart()
	p.connect()
	if got := p.ls("/") + p.ls("../..") + p.get("f"); got != "ffold" {
		t.Errorf("the phone sees %q", got)
	}
	p.must(p.Mkdir("d"), p.put("../../d/g", "new"), p.Rename("f", "../taxes"))
	m.wantListed("a/part/d/g=new a/part/taxes=old ignored/f=secret taxes=secret")
	if p.must(p.RemoveAll("d"), p.Remove("taxes")); p.RemoveDirectory("/") == nil || p.Rename("/", "x") == nil {
		safety.Errorf(t, "the phone has removed its directory")
	}

	// The previous release would take the file "login" for a login to the whole folder, without an end.
	m.addDevice(control.DeviceRequest{Name: "guest", TTL: time.Hour})
	if found, _ := filepath.Glob(filepath.Join(m.replica.State(), "devices", "*", "login")); len(found) > 0 {
		safety.Errorf(t, "a limited login is stored as %s", found)
	}
}

func TestDeviceLoginExpires(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "desktop", nil)
	m.addPhone("other", false) // so that the port still serves devices
	login, err := Devices{m.Node}.Add(t.Context(), control.DeviceRequest{Name: "phone", TTL: time.Nanosecond})
	p := &testPhone{t: t, m: m, login: login}
	p.must(err)
	p.awaitEnd()
	m.addDevice(control.DeviceRequest{Name: "phone", TTL: time.Hour}).ls("/")
}

func TestDeviceGetsNoLaterDirectory(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	changes := map[string]func(m *testNode) error{
		"rename":       func(m *testNode) error { return os.Rename(m.abs("a/part"), m.abs("a/old")) },
		"rename above": func(m *testNode) error { return os.Rename(m.abs("a"), m.abs("old")) },
		"remove":       func(m *testNode) error { return os.RemoveAll(m.abs("a/part")) },
		"rename in parts": func(m *testNode) error { // a rule for the old name keeps it from being published as one move
			m.write(".resonateignore", "/a/old/d/\n")
			return os.Rename(m.abs("a/part"), m.abs("a/old"))
		},
		"rename inside": func(m *testNode) error { return os.Rename(m.abs("a/part"), m.abs("a/other/part")) },
	}
	for name, change := range changes {
		for _, where := range []string{"here", "here while stopped", "peer", "peer while stopped", "stopped peer"} {
			if name == "remove" && where == "stopped peer" { // that cannot tell it from a restored backup
				continue
			}
			t.Run(name+", "+where, func(t *testing.T) {
				desktop, laptop := prepareMachine(t, "desktop", nil), newMachine(t, "laptop", nil)
				desktop.create("a/part/f", "first")
				desktop.create("a/part/d/f", "first")
				desktop.create("a/other/g", "other")
				desktop.start()
				laptop.joins(desktop)
				p := desktop.addDevice(control.DeviceRequest{Name: "phone", Dir: "a/part"})
				settled(t, desktop, laptop)
				actor, stopped := laptop, map[string]*testNode{"here while stopped": desktop, "peer while stopped": desktop, "stopped peer": laptop}[where]
				if strings.HasPrefix(where, "here") {
					actor = desktop
				}
				if stopped != nil {
					stopped.end()
				}
				p.must(change(actor))
				actor.create("a/part/later", "secret")
				if stopped != nil {
					stopped.peers = []string{map[*testNode]*testNode{desktop: laptop, laptop: desktop}[stopped].address()}
					stopped.start()
				}
				settled(t, desktop, laptop)
				if p.connectAt(desktop.address()) == nil && p.get("later") == "secret" {
					safety.Fatalf(t, "the phone reads a later directory")
				}
				p.awaitEnd()
			})
		}
	}
}

// secret is in the content of each file outside the device's directory, and in the names that the device never sends.
const secret = "SECRET"

// A partTest changes a folder at random, on both machines and through a device that has only one directory of it.
type partTest struct {
	*rand.Rand
	t        *testing.T
	machines []*testNode
	p        *testPhone
	part     string
	open     []*sftp.File
}

func (r *partTest) pick(among ...string) string { return among[r.IntN(len(among))] }

func (r *partTest) inside() string {
	return r.pick("", "", "d/", "e/", "d/e/") + r.pick("f", "g", "d", "e", "f.tmp", "k.key", "taxes")
}

// outside describes all that is not in the device's directory.
func (r *partTest) outside() (all string) {
	for _, m := range r.machines {
		fs.WalkDir(os.DirFS(m.dir), ".", func(path string, e fs.DirEntry, _ error) error {
			if path == folder.StateDir || path == r.part {
				return fs.SkipDir
			}
			info, _ := os.Lstat(m.abs(path))
			if all += fmt.Sprintln(m.name, path, info.Mode()); !e.IsDir() {
				content, _ := os.ReadFile(m.abs(path))
				all += fmt.Sprintf("  %q %v\n", content, info.ModTime())
			}
			return nil
		})
	}
	return all
}

// byOwner makes a change on a machine. Many fail, because the paths are guesses.
func (r *partTest) byOwner(m *testNode, step int) {
	name := r.inside()
	in, out := m.abs(r.part+"/"+name), m.abs(fmt.Sprintf("%s-out/%s-%d", secret, secret, step))
	if dir, err := filepath.EvalSymlinks(filepath.Dir(in)); err != nil || !strings.HasSuffix(dir, filepath.Dir(r.part+"/"+name)) {
		return
	}
	info, err := os.Lstat(in)
	switch n := r.IntN(8); {
	case n == 0:
		m.write(".resonateignore", r.pick("", "*.key\n", "*.tmp\n", "*.tmp\n/"+r.part+"/d/\n"))
	case n == 1:
		m.write(r.part+"/.resonateignore", r.pick("", "/e/\n", "g\n"))
	case err != nil && n < 4:
		os.Symlink(r.pick("..", "../..", "../taxes", "../../"+secret+"-out", m.dir), in)
	case err != nil && n < 6:
		os.WriteFile(in, []byte("inside"), 0o644)
	case err != nil:
		os.Mkdir(in, 0o755)
	case os.Rename(in, out) != nil:
	case info.IsDir():
		os.WriteFile(filepath.Join(out, secret), []byte(secret), 0o644)
		os.Symlink(out, in)
	case info.Mode().IsRegular():
		os.WriteFile(out, []byte(secret+" since it has left"), 0o644)
	}
}

// byDevice sends a request, and returns all that the device learns.
func (r *partTest) byDevice() string {
	path := func() string {
		return r.pick("", "", "", "", "/", "../", "/../../", "d/../../") + r.pick(r.inside(), r.inside(), r.inside(), "", "..", "d/taxes", ".resonateignore")
	}
	p, a, b := r.p, path(), path()
	switch r.IntN(12) {
	case 0:
		entries, err := p.ReadDir(a)
		for _, e := range entries {
			b += e.Name() + p.get(a+"/"+e.Name())
		}
		return fmt.Sprint(b, err)
	case 1:
		target, err := p.ReadLink(a)
		resolved, failed := p.RealPath(a)
		return fmt.Sprint(target, err, resolved, failed, p.Symlink(a, b), p.Link(a, b))
	case 2, 3:
		return fmt.Sprint(p.put(a, "phone"))
	case 4:
		return fmt.Sprint(p.Mkdir(a))
	case 5:
		return fmt.Sprint(p.Remove(a))
	case 6:
		return fmt.Sprint(p.Rename(a, b))
	case 7:
		return fmt.Sprint(p.PosixRename(a, b))
	case 8:
		return fmt.Sprint(p.Truncate(a, 3), p.Chtimes(b, time.Unix(1e9, 0), time.Unix(1e9, 0)), p.Chmod(b, 0o777))
	case 9:
		f, err := p.Open(a)
		if err == nil {
			r.open = append(r.open, f)
		}
		return fmt.Sprint(err)
	case 10:
		for _, f := range r.open {
			content := make([]byte, 64)
			_, err := f.ReadAt(content, 0)
			b += fmt.Sprint(string(content), err)
		}
		return b
	}
	return p.get(a)
}

func TestDeviceStaysInItsDirectoryAtRandom(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	if runtime.GOOS == "windows" {
		t.Skip("no symbolic links")
	}
	desktop, laptop := prepareMachine(t, "desktop", nil), newMachine(t, "laptop", nil)
	r := &partTest{Rand: rand.New(rand.NewPCG(level.Seed(t), 0)), t: t, machines: []*testNode{desktop, laptop}}
	for _, path := range []string{"taxes", "f", secret + "-top/taxes", secret + "-top/f", secret + "-top/d/f", secret + "-out/taxes"} {
		desktop.create(path, secret)
	}
	desktop.start()
	laptop.joins(desktop)
	requests := func() {
		settled(t, r.machines...)
		before := r.outside()
		for range 40 {
			if got := r.byDevice(); strings.Contains(got, secret) {
				safety.Fatalf(t, "the device has learnt %q", got)
			}
		}
		if settled(t, r.machines...); r.outside() != before {
			safety.Fatalf(t, "the device has changed\n%s\nto\n%s", before, r.outside())
		}
	}
	for round := range 3 {
		r.part, r.open = fmt.Sprintf("%s-top/%s-part%d", secret, secret, round), nil
		desktop.create(r.part+"/f", "inside")
		r.p = desktop.addDevice(control.DeviceRequest{Name: "phone", Dir: r.part})
		for step := range 8 {
			requests()
			m := r.machines[r.IntN(2)]
			for i := range 4 {
				r.byOwner(m, 100*round+10*step+i)
			}
		}
		requests()
		if err := r.p.put("last", "phone"); err != nil {
			t.Fatalf("the login no longer works: %v", err)
		}
		m, part := r.machines[round%2], r.part
		settled(t, r.machines...)
		r.p.must(os.Rename(m.abs(part), m.abs(part+"-old")))
		m.create(part+"/f", secret)
		r.part = ""
		requests()
		r.p.awaitEnd()
	}
}

func TestDeviceKeepsATemporaryUploadPrivate(t *testing.T) {
	t.Parallel()
	if runtime.GOOS == "windows" {
		t.Skip("no modes")
	}
	m := newMachine(t, "desktop", map[string]string{"note": "pin", "script": "true"})
	p := m.addPhone("phone", false)
	p.must(os.Chmod(m.abs("note"), 0o600), os.Chmod(m.abs("script"), 0o755))
	want := func(path string, modes ...fs.FileMode) {
		t.Helper()
		info, err := os.Stat(m.abs(path))
		if p.must(err); !slices.Contains(modes, info.Mode()) {
			safety.Errorf(t, "%s has the mode %o, want %o", path, info.Mode(), modes)
		}
	}
	p.must(p.put("note.tacitpart", "unread"), p.put(".hidden", "unread"), p.put("photo", "unrelated"))
	want("note.tacitpart", 0o600)
	want(".hidden", 0o600)
	want("photo", 0o644, 0o640) // by the umask
	for _, path := range []string{"script", "note", "script", "note"} {
		p.get(path)
		p.must(p.put("temporary", "first"), p.put("temporary", "edited "+path))
		if path == "note" {
			want("temporary", 0o600)
		}
		p.must(p.Remove(path), p.Rename("temporary", path))
		want("note", 0o600)
		want("script", 0o755)
	}
	p.must(p.Remove("note.tacitpart"), p.Remove(".hidden"), p.Mkdir("d"), p.Rename("note", "d/note"), p.Remove("d/note"), p.put("d/in.note", "again"))
	want("d/in.note", 0o600)
}
