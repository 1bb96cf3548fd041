package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pkg/sftp"
	"golang.org/x/crypto/ssh"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/internal/test/level"
	"resonate/internal/test/safety"
)

// A phone is a device of a daemon's folder.
type phone struct {
	*sftp.Client
	d     *daemon
	login control.NewDevice
}

func (d *daemon) addPhone() *phone {
	d.c.t.Helper()
	p := &phone{d: d}
	if err := json.Unmarshal([]byte(d.mustRun("devices", "add", "phone", "-json")), &p.login); err != nil {
		d.c.t.Fatal(err)
	}
	p.connect()
	return p
}

func (p *phone) connect() {
	t := p.d.c.t
	t.Helper()
	conn, err := ssh.Dial("tcp", fmt.Sprint("127.0.0.1:", p.d.lastPort()), &ssh.ClientConfig{
		User: p.login.Name, Auth: []ssh.AuthMethod{ssh.Password(p.login.Password)}, HostKeyCallback: ssh.InsecureIgnoreHostKey(),
	})
	if err == nil {
		t.Cleanup(func() { conn.Close() })
		p.Client, err = sftp.NewClient(conn)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func (p *phone) put(path, content string) error {
	f, err := p.Create(path)
	if err != nil {
		return err
	}
	_, err = io.WriteString(f, content)
	return errors.Join(err, f.Close())
}

func (p *phone) read(path string) error {
	f, err := p.Open(path)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, f)
	return errors.Join(err, f.Close())
}

// contents returns the contents of the files in the folder, and of those in its history.
func (d *daemon) contents() (inFolder map[string]string, inHistory []string) {
	inFolder = make(map[string]string)
	fs.WalkDir(os.DirFS(d.dir), ".", func(name string, e fs.DirEntry, err error) error {
		if content, err := os.ReadFile(filepath.Join(d.dir, name)); err == nil && !folder.IsOurs(name) {
			inFolder[name] = string(content)
		} else if err == nil && strings.HasPrefix(name, folder.HistoryDir) {
			inHistory = append(inHistory, string(content))
		}
		return nil
	})
	return inFolder, inHistory
}

// wantSaved checks a folder after a crash. Each version must be whole, and those that are wanted must be in the folder,
// or with orHistory there.
func (d *daemon) wantSaved(orHistory bool, wanted ...string) {
	d.c.t.Helper()
	inFolder, all := d.contents()
	if !orHistory {
		all = nil
	}
	for name, content := range inFolder {
		if all = append(all, content); !strings.HasSuffix(content, ".") {
			safety.Errorf(d.c.t, "%s is not whole: %.40q", name, content)
		}
	}
	for _, content := range wanted {
		if !slices.Contains(all, content) {
			safety.Errorf(d.c.t, "%.40q is lost; the folder has %.40q", content, inFolder)
		}
	}
	if inFolder["vault"] == "" {
		safety.Errorf(d.c.t, "the file is missing; the folder has %.40q", inFolder)
	}
}

// ignoreTemporary has a folder stage the uploads that are named *.tmp. The file ends like a whole version.
func ignoreTemporary(dir string) error {
	return os.WriteFile(filepath.Join(dir, ".resonateignore"), []byte("*.tmp\n# whole."), 0o644)
}

// TestDeviceOfAKilledDaemon kills the daemon at each step of a staged save, over a version that the phone has read and
// over one that it has not.
func TestDeviceOfAKilledDaemon(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	steps := []string{"upload.create", "upload.write", "upload.flush", "upload.mkdir", "upload.stage", "upload.whole", "upload.open", "restore.move"}
	for reads, last := range map[bool][]string{true: {"restore.exchange", "history.move"}, false: {"device.conflict"}} {
		for _, label := range slices.Concat(steps, last) {
			t.Run(fmt.Sprint(label, "-read-", reads), func(t *testing.T) {
				t.Parallel()
				c := newCluster(t)
				d := c.add("desktop")
				d.args = []string{"-listen", "127.0.0.1"}
				if err := errors.Join(os.WriteFile(filepath.Join(d.dir, "vault"), []byte("old."), 0o644), ignoreTemporary(d.dir)); err != nil {
					t.Fatal(err)
				}
				d.start(envFault + "=" + label + ":1:kill")
				p := d.addPhone()
				if reads && p.read("vault") != nil {
					t.Fatal("cannot read")
				}
				uploaded := p.put("vault.tmp", "new.") == nil
				if uploaded && p.Remove("vault") == nil && p.Rename("vault.tmp", "vault") == nil {
					t.Fatal("the daemon was not killed")
				}
				d.kill()
				d.start()
				p.connect() // that waits for the recovery
				if d.wantSaved(reads, "old."); uploaded {
					d.wantSaved(true, "new.")
				}
			})
		}
	}
}

// TestPowerCutsOfADevice cuts the power right after a phone's requests were answered, and while it goes on.
func TestPowerCutsOfADevice(t *testing.T) {
	level.E2E(t)
	eachPowerCut(t, func(int) string { return "device" }, func(o *outage, i int, _ string) {
		m := o.sender
		m.state, m.args = filepath.Join(m.disk, "state"), []string{"-listen", "127.0.0.1"}
		version := func(name string, n int) string { return strings.Repeat(fmt.Sprint(name, n), 20_000) + "." }
		o.must(errors.Join(os.WriteFile(filepath.Join(m.dir, "vault"), []byte("unread."), 0o644), ignoreTemporary(m.dir), syncDisk(m.disk)))
		m.startDaemon()
		p := m.addPhone()
		inFolder, saved := []string{"unread."}, []string(nil)
		round := func(n int) error {
			photo, vault, dir := version("photo", n), version("vault", n), fmt.Sprint("album", n)
			if err := errors.Join(p.Mkdir(dir), p.put(dir+"/photo", photo)); err != nil || o.cut.Load() {
				return err
			}
			inFolder = append(inFolder, photo)
			if err := p.put("vault.tmp", vault); err != nil || o.cut.Load() {
				return err
			}
			saved = append(saved, vault)
			return errors.Join(p.Remove("vault"), p.Rename("vault.tmp", "vault"))
		}
		o.must(errors.Join(round(0), round(1), p.put("film", "old."), p.put("staged.part", "staged.")))
		inFolder = append(inFolder, "old.", "staged.")
		f, err := p.Create("film")
		o.must(err)
		_, err = io.WriteString(f, "half")
		o.must(err)
		stopped := make(chan struct{})
		go func() {
			defer close(stopped)
			for n := 2; i%2 == 1 && !o.cut.Load() && round(n) == nil; n++ {
			}
		}()
		<-time.After(time.Duration(i%2*o.random.IntN(200)) * time.Millisecond) // where in a step the power goes
		o.cutPower("sender", func() { <-stopped })
		m.startDaemon()
		p.connect()
		o.must(m.wait(time.Minute))
		m.wantSaved(false, inFolder...)
		m.wantSaved(true, saved...)
		if _, err := p.OpenFile("film", os.O_WRONLY|os.O_APPEND); err == nil {
			safety.Errorf(o.t, "the interrupted upload can be resumed")
		}
	})
}

// The upload is larger than what the history leaves free, and succeeds at the first try.
func TestHistoryGivesWayToADevice(t *testing.T) {
	level.E2E(t)
	needRoot(t)
	c := newCluster(t)
	a := c.add("a")
	b := c.add("b", a)
	b.onDisk(t, "40m")
	a.start()
	b.start()
	for i := range 7 {
		name, video := fmt.Sprint("video", i), strings.Repeat(fmt.Sprint(i), 4<<20)
		a.write(name, video)
		b.holds(name, video)
		if err := os.Remove(filepath.Join(a.dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	c.mustAgree()
	if err := b.addPhone().put("new", strings.Repeat("x", 20<<20)); err != nil {
		t.Error(err)
	}
}
