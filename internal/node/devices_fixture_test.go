package node

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pkg/sftp"
	"golang.org/x/crypto/ssh"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/internal/test/safety"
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
	return m.addDevice(control.DeviceRequest{Name: name, ReadOnly: readOnly})
}

func (m *testNode) addDevice(q control.DeviceRequest) *testPhone {
	m.t.Helper()
	login, err := Devices{m.Node}.Add(m.t.Context(), q)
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
	return slices.ContainsFunc(list, func(k control.HistoryVersion) bool {
		got, _ := os.ReadFile(filepath.Join(m.dir, k.File))
		return string(got) == content
	})
}

func (m *testNode) restart() {
	m.end()
	m.start()
}
