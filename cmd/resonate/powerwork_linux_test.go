package main

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"resonate/pkg/fs/durable"
)

// A powerWork is the sender's workload during a power cut.
type powerWork interface {
	// prepare fills the sender's folder, before any daemon runs.
	prepare(o *outage) error
	// start returns when the time for the cut has come. The work goes on until stop is called.
	start(o *outage) (stop func())
	// check returns an error if a folder lacks something that a sync had confirmed before the cut.
	check(o *outage, dir string) error
}

var powerWorks = []struct {
	name string
	new  func() powerWork
}{
	{"first", func() powerWork { return new(firstSync) }},
	{"edits", func() powerWork { return &edits{confirmed: make(map[string][]byte)} }},
	{"patches", func() powerWork { return &patches{confirmed: make(map[int64][]byte)} }},
	{"sqlite", func() powerWork { return new(commits) }},
}

// repeat takes step after step in the background, with short pauses, once the machines have settled. It returns after
// a random number of them.
func (o *outage) repeat(step func(n int) error) (stop func()) {
	o.settled()
	enough, reached, ended := 3+o.random.IntN(40), make(chan struct{}), make(chan error, 1)
	go func() {
		var err error
		for n := 1; err == nil && !o.cut.Load(); n++ {
			<-time.After(time.Duration(o.random.IntN(3)*o.random.IntN(20)) * time.Millisecond)
			if n == enough {
				close(reached)
			}
			err = step(n)
		}
		ended <- err
	}()
	select {
	case <-reached:
	case err := <-ended:
		o.t.Fatalf("the user's work fails before the cut: %v", err)
	}
	return func() { <-ended } // after the cut an error is expected
}

func randomBytes(random *rand.Rand, n int) []byte {
	data := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{byte(random.Uint32()), byte(random.Uint32()), byte(random.Uint32())}).Read(data)
	return data
}

// wantFiles returns an error for each file with the wrong content; nil means that it must not exist.
func wantFiles(dir string, files map[string][]byte) (err error) {
	for name, want := range files {
		got, readErr := os.ReadFile(filepath.Join(dir, name))
		if !bytes.Equal(got, want) || want == nil && readErr == nil {
			err = errors.Join(err, fmt.Errorf("%s has %d bytes (%v), not the %d that were synced", name, len(got), readErr, len(want)))
		}
	}
	return err
}

// firstSync is no work at all: the receiver is getting a full folder.
type firstSync struct{ files map[string][]byte }

const firstSyncNames = 24 // at the top of the folder

func (w *firstSync) prepare(o *outage) (err error) {
	w.files = make(map[string][]byte)
	for i := range firstSyncNames {
		if i%6 == 0 {
			w.files[fmt.Sprint("large", i)] = randomBytes(o.random, 4<<20)
			continue
		}
		err = errors.Join(err, os.Mkdir(filepath.Join(o.sender.dir, fmt.Sprint("dir", i)), 0o755))
		for j := range 40 {
			w.files[fmt.Sprintf("dir%d/file%d", i, j)] = randomBytes(o.random, 1+o.random.IntN(60<<10))
		}
	}
	for name, data := range w.files {
		err = errors.Join(err, os.WriteFile(filepath.Join(o.sender.dir, name), data, 0o644))
	}
	return err
}

func (w *firstSync) start(o *outage) func() {
	enough := 1 + o.random.IntN(firstSyncNames)
	o.until(time.Minute, func() error {
		names, err := os.ReadDir(o.receiver.dir)
		if len(names) < enough {
			return fmt.Errorf("the receiver has %d names (%v)", len(names), err)
		}
		return nil
	})
	return func() {}
}

func (w *firstSync) check(_ *outage, dir string) error { return wantFiles(dir, w.files) }

// edits saves, overwrites and deletes a few files in all the ways in which programs do.
type edits struct {
	confirmed map[string][]byte // the files whose last change was synced
}

func (w *edits) prepare(o *outage) (err error) {
	for i := range 8 {
		name := fmt.Sprint("file", i)
		w.confirmed[name] = randomBytes(o.random, 8<<10)
		err = errors.Join(err, os.WriteFile(filepath.Join(o.sender.dir, name), w.confirmed[name], 0o644))
	}
	return err
}

func (w *edits) start(o *outage) func() {
	return o.repeat(func(n int) error {
		name := fmt.Sprint("file", o.random.IntN(10))
		path, data := filepath.Join(o.sender.dir, name), randomBytes(o.random, 8<<10)
		named, way := w.confirmed[name] != nil, o.random.IntN(6)
		delete(w.confirmed, name)
		var err error
		switch way {
		case 0: // careless, so nothing is confirmed
			return errors.Join(os.WriteFile(path+".new", data, 0o644), os.Rename(path+".new", path))
		case 1:
			data, err = nil, os.RemoveAll(path)
		case 2, 3:
			err = errors.Join(writeSynced(path+".new", data, 0, unix.Fsync), os.Rename(path+".new", path))
		default:
			err = writeSynced(path, data, 0, unix.Fdatasync)
		}
		if way < 4 || !named { // else nothing but fdatasync has run, which leaves the old times on the disk
			err = errors.Join(err, durable.SyncDir(o.sender.dir))
		}
		if err == nil && !o.cut.Load() {
			w.confirmed[name] = data
		}
		return err
	})
}

func (w *edits) check(_ *outage, dir string) error { return wantFiles(dir, w.confirmed) }

// writeSynced writes into a file in place, and syncs it.
func writeSynced(path string, data []byte, offset int64, sync func(fd int) error) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(data, offset)
	return errors.Join(err, sync(int(f.Fd())), f.Close())
}

// patches overwrites small parts of a large file, each another.
type patches struct {
	confirmed map[int64][]byte // by offset
}

func (w *patches) prepare(o *outage) error {
	return os.WriteFile(filepath.Join(o.sender.dir, "image"), randomBytes(o.random, imageSize), 0o644)
}

func (w *patches) start(o *outage) func() {
	pages := o.random.Perm(imageSize / 4096)
	return o.repeat(func(n int) error {
		if n%2 == 0 { // lets the last patch arrive
			_ = o.sender.wait(time.Second)
		}
		offset, data := int64(pages[n])*4096, randomBytes(o.random, 4096)
		err := writeSynced(filepath.Join(o.sender.dir, "image"), data, offset, unix.Fdatasync)
		if err == nil && !o.cut.Load() {
			w.confirmed[offset] = data
		}
		return err
	})
}

func (w *patches) check(_ *outage, dir string) error {
	image, err := os.ReadFile(filepath.Join(dir, "image"))
	if len(image) != imageSize {
		return fmt.Errorf("image has %d bytes (%v)", len(image), err)
	}
	for offset, data := range w.confirmed {
		if !bytes.HasPrefix(image[offset:], data) {
			err = errors.Join(err, fmt.Errorf("image lacks what was synced at %d", offset))
		}
	}
	return err
}

// commits has SQLite add rows to a database, with a rollback journal or with a write-ahead log.
type commits struct {
	mode      string
	confirmed int
}

const rowsPerCommit = 20

func (w *commits) prepare(o *outage) error {
	w.mode = []string{"wal", "delete"}[o.random.IntN(2)]
	return exec.Command("sqlite3", filepath.Join(o.sender.dir, "app.db"), "create table t(k primary key, v)").Run()
}

func (w *commits) start(o *outage) func() {
	cmd := exec.Command("sqlite3", "-bail", filepath.Join(o.sender.dir, "app.db"))
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	o.must(errors.Join(inErr, outErr, cmd.Start()))
	kill := func() { _, _ = cmd.Process.Kill(), cmd.Wait() } // it may have ended
	o.t.Cleanup(kill)
	fmt.Fprintf(in, "pragma journal_mode=%s; pragma synchronous=extra; pragma wal_autocheckpoint=50;\n", w.mode)
	lines := bufio.NewScanner(out)
	stop := o.repeat(func(n int) error {
		fmt.Fprintf(in, "insert into t select randomblob(8), randomblob(2000) from generate_series(1, %d);\n", rowsPerCommit)
		fmt.Fprintln(in, "select 'committed';")
		for lines.Scan() {
			if lines.Text() == "committed" {
				if !o.cut.Load() {
					w.confirmed = n
				}
				return nil
			}
		}
		return io.ErrUnexpectedEOF
	})
	return func() { stop(); kill() }
}

// check opens a copy of the database, since SQLite changes its files when it recovers them.
func (w *commits) check(o *outage, dir string) error {
	aside := o.t.TempDir()
	for name, data := range o.read(dir) {
		o.must(os.WriteFile(filepath.Join(aside, name), data, 0o644))
	}
	query := fmt.Sprintf("select count(*) >= %d, count(*) %% %d from t", w.confirmed*rowsPerCommit, rowsPerCommit)
	out, err := exec.Command("sqlite3", filepath.Join(aside, "app.db"), query, "pragma integrity_check").CombinedOutput()
	if got := strings.Join(strings.Fields(string(out)), " "); err != nil || got != "1|0 ok" {
		return fmt.Errorf("database in mode %s after %d commits: got %q (%v), want all commits whole, and ok", w.mode, w.confirmed, got, err)
	}
	return nil
}
