package main

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"resonate/internal/test/level"
	"resonate/internal/test/safety"
	"resonate/internal/test/settle"
)

var (
	dayLength = flag.Duration("day", 0, "how long TestDevelopersDay works, in a folder of -day-size; 0: for a hundred steps")
	daySize   = flag.Int64("day-size", 8<<20, "bytes of the folder in which TestDevelopersDay works; the cache has a fiftieth of it")
	daySeed   = flag.Uint64("day-seed", 1, "what TestDevelopersDay does")
)

// A workday is one developer's work on a lazy machine. It tracks the expected contents of the folder.
type workday struct {
	*cluster
	t          *testing.T
	full, lazy *daemon
	random     *rand.Rand
	files      map[string]text // what there is to be
	made       int
	kills      int
	killing    atomic.Int32 // how often it is about to be killed
	starting   sync.Mutex   // held while it is started: go-fuse has a file of the mount open then, and to be killed so may take for ever
}

// A text is the content of a file: it is made again where it is needed.
type text struct {
	number uint64
	size   int
	hole   int64  // the number of leading zeros
	parts  []text // it was built of
}

func (x text) bytes() []byte {
	if x.parts != nil {
		var b []byte
		for _, part := range x.parts {
			b = append(b, part.bytes()...)
		}
		return b
	}
	all := make([]byte, x.hole+int64(x.size))
	b := all[x.hole:]
	source := rand.NewPCG(x.number, 0)
	for i := 0; i < len(b); i += 8 {
		copy(b[i:], fmt.Sprintf("%07x\n", source.Uint64()&0xfffffff))
	}
	return all
}

// TestDevelopersDay reads, edits, builds, renames and deletes in a folder much larger than its cache, while files are
// evicted and the daemon is killed repeatedly. At the end all files must exist: no eviction counted as a deletion.
func TestDevelopersDay(t *testing.T) {
	level.Soak(t)
	t.Parallel()
	d := &workday{t: t, random: rand.New(rand.NewPCG(*daySeed, 0)), files: make(map[string]text)}
	d.cluster, d.full, d.lazy = besideFull(t, d.begin, "-cache-size", fmt.Sprint(*daySize/50))
	steps := 100
	if testing.Short() {
		steps = 40
	}
	end := time.Now().Add(*dayLength)
	for i := 0; i < steps || time.Now().Before(end); i++ {
		if i%20 == 19 {
			d.killSoon()
		}
		d.step()
	}
	d.again(func() error {
		if d.killing.Load() > 0 {
			return errors.New("it is about to be killed")
		}
		return nil
	})
	d.again(d.checkSettled)
	d.settledWithin(agreeWithin + time.Duration(*daySize/50_000)*time.Millisecond)
	d.mustHold(d.full.dir)
	d.mustHold(d.lazy.mount())
	d.until(time.Minute, func() error {
		if n, size := contents(t, d.lazy.dir); size > *daySize/50 {
			return fmt.Errorf("%d files of %d bytes are here, and room is for %d", n, size, *daySize/50)
		}
		return nil
	})
	t.Logf("%d files, %d killings", len(d.files), d.kills)
	d.lazy.stop()
	d.lazy.args = nil
	d.lazy.start()
	d.settledWithin(agreeWithin + time.Duration(*daySize/50_000)*time.Millisecond)
	d.mustAgree()
	d.mustHold(d.lazy.dir)
}

// begin fills the folder: projects with sources, and some large files. In a large folder those begin with holes, so
// that it fits on the disk.
func (d *workday) begin(dir string) {
	for i, left := 0, *daySize; left > 0; i++ {
		project := fmt.Sprintf("project%d", i%20)
		name, x := fmt.Sprintf("%s/src/part%d/file%d", project, i%7, i), d.text(200+d.random.IntN(20_000))
		if i%40 == 0 {
			name, x = fmt.Sprintf("%s/data/file%d", project, i), d.text(500_000)
			x.hole = max(0, *daySize/1000-500_000)
		}
		left -= x.hole + int64(x.size)
		d.files[name] = x
		putFiles(d.t, dir, map[string]string{name: ""})
		f, err := os.OpenFile(filepath.Join(dir, name), os.O_WRONLY, 0)
		if err == nil {
			_, err = f.WriteAt(x.bytes()[x.hole:], x.hole)
			err = errors.Join(err, f.Close())
		}
		if err != nil {
			d.t.Fatal(err)
		}
	}
}

func (d *workday) text(size int) text {
	d.made++
	return text{number: uint64(d.made), size: size}
}

func (d *workday) at(name string) string { return filepath.Join(d.lazy.mount(), name) }

// killSoon kills the daemon at some moment in the next steps.
func (d *workday) killSoon() {
	d.kills++
	wait := time.Duration(d.random.IntN(200)) * time.Millisecond
	d.killing.Add(1)
	go func() {
		defer d.killing.Add(-1)
		<-time.After(wait)
		d.starting.Lock()
		defer d.starting.Unlock()
		_ = d.lazy.cmd.Process.Kill() // it may have ended
	}()
}

// again does f until it succeeds: the daemon may be killed meanwhile, and is started again.
func (d *workday) again(f func() error) {
	d.t.Helper()
	d.until(2*time.Minute, func() error {
		err := f()
		select {
		case <-d.lazy.ended:
			d.starting.Lock()
			defer d.starting.Unlock()
			d.lazy.kill() // its remains
			d.lazy.startMounted()
		default:
		}
		return err
	})
}

// some returns the name of any file.
func (d *workday) some() string {
	names := slices.Sorted(maps.Keys(d.files))
	return names[d.random.IntN(len(names))]
}

// below returns the files in a directory, and below.
func (d *workday) below(dir string) (names []string) {
	for name := range d.files {
		if strings.HasPrefix(name, dir+"/") {
			names = append(names, name)
		}
	}
	return names
}

// step does one thing.
func (d *workday) step() {
	name := d.some()
	dir := filepath.Dir(name)
	switch d.random.IntN(12) {
	case 0, 1:
		d.reads(name)
	case 2: // search
		for _, name := range d.below(dir) {
			d.reads(name)
		}
	case 3: // save as editors do
		x := d.text(200 + d.random.IntN(20_000))
		d.again(func() error {
			return errors.Join(os.WriteFile(d.at(name+"~"), x.bytes(), 0o640), os.Rename(d.at(name+"~"), d.at(name)))
		})
		d.files[name] = x
	case 4: // write in place
		x := d.text(200 + d.random.IntN(20_000))
		d.again(func() error { return os.WriteFile(d.at(name), x.bytes(), 0o640) })
		d.files[name] = x
	case 5:
		to := filepath.Join(dir, fmt.Sprintf("renamed%d", d.made))
		d.made++
		d.renames(name, to)
	case 6:
		to := filepath.Join(filepath.Dir(dir), fmt.Sprintf("moved%d", d.made))
		d.made++
		d.renames(dir, to)
	case 7:
		d.again(func() error { return ignoreMissing(os.Remove(d.at(name))) })
		delete(d.files, name)
	case 8:
		if names := d.below(dir); len(names) < len(d.files)/20 {
			d.again(func() error { return os.RemoveAll(d.at(dir)) })
			for _, name := range names {
				delete(d.files, name)
			}
		}
	case 9: // build
		d.builds(strings.Split(name, "/")[0], d.below(dir))
	case 10: // who works on the other machine changes what may not be here
		if strings.Contains(name, "/data/") {
			d.again(d.checkSettled)
			x := d.text(100_000)
			putFiles(d.t, d.full.dir, map[string]string{name: string(x.bytes())})
			d.files[name] = x
			d.again(d.checkSettled)
		}
	case 11: // look at everything
		d.again(func() error {
			return filepath.WalkDir(d.at(""), func(_ string, _ fs.DirEntry, err error) error { return err })
		})
	}
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

func (d *workday) checkSettled() error { return settle.Check(d.t.Context(), d.nodes()...) }

// reads compares a file with what it is to be.
func (d *workday) reads(name string) {
	d.t.Helper()
	var got []byte
	d.again(func() (err error) { got, err = os.ReadFile(d.at(name)); return err })
	if !bytes.Equal(got, d.files[name].bytes()) {
		safety.Fatalf(d.t, "%s has %d bytes that are not what was written last", name, len(got))
	}
}

// renames renames a file or a directory. After a kill it has happened, or not.
func (d *workday) renames(from, to string) {
	d.t.Helper()
	d.again(func() error {
		err := os.Rename(d.at(from), d.at(to))
		if errors.Is(err, fs.ErrNotExist) {
			_, err = os.Lstat(d.at(to))
		}
		return err
	})
	for _, name := range append(d.below(from), from) {
		if x, ok := d.files[name]; ok {
			delete(d.files, name)
			d.files[to+name[len(from):]] = x
		}
	}
}

// builds makes one file of others, by programs.
func (d *workday) builds(project string, sources []string) {
	d.t.Helper()
	sources = slices.DeleteFunc(sources, func(name string) bool { return d.files[name].hole > 0 || d.files[name].parts != nil })
	slices.Sort(sources)
	var parts []text
	var paths []string
	for _, name := range sources[:min(len(sources), 20)] {
		parts, paths = append(parts, d.files[name]), append(paths, d.at(name))
	}
	to := fmt.Sprintf("%s/built%d", project, d.made)
	d.made++
	d.again(func() error {
		args := append([]string{"-c", `to=$1; shift; cat -- "$@" >"$to.o" && mv -- "$to.o" "$to"`, "sh", d.at(to)}, paths...)
		if out, err := exec.Command("sh", args...).CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
	d.files[to] = text{parts: parts}
}

// mustHold fails the test unless a folder has all files, and no others.
func (d *workday) mustHold(dir string) {
	d.t.Helper()
	known := make(map[string]bool)
	for name, x := range d.files {
		known[filepath.Clean(name)] = true
		if got, err := os.ReadFile(filepath.Join(dir, name)); err != nil || !bytes.Equal(got, x.bytes()) {
			safety.Errorf(d.t, "%s in %s: %d bytes, %v; want %d", name, filepath.Base(dir), len(got), err, x.size)
		}
	}
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.Name() == ".resonate" {
			return fs.SkipDir
		}
		name, _ := filepath.Rel(dir, path)
		if err == nil && !e.IsDir() && !known[name] {
			d.t.Errorf("%s has %s, which is not to be there", filepath.Base(dir), name)
		}
		return err
	})
	if err != nil {
		d.t.Error(err)
	}
}
