package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// A figure is one measured figure.
type figure struct {
	what  string
	value float64
}

// A work is one run of a case in a new directory of a place. dir is that directory, store is where its files are
// stored, and twin is the same directory on the other node.
type work struct {
	o                   options
	dir, store, peerDir string
	waitIdle            func(ctx context.Context) error // returns when the nodes have nothing to do
	pause               func()                          // lets the other places have their turns; the nodes must be almost idle
}

// A bench is something that is measured.
type bench struct {
	name string
	pair bool // it involves both nodes
	do   func(ctx context.Context, w work) ([]figure, error)
}

// cases are all of them, in the order of the table.
var cases = []bench{
	{"read", false, read},
	{"write", false, write},
	{"files", false, files},
	{"git", false, gitStatus},
	{"small", false, small},
	{"flock", false, flock},
	{"edit", true, edit},
	{"handover", true, handOver},
	{"sqlite", true, sqlite},
}

// measureInTurns runs a case for the nth time in all places that have it. One place works at a time, until it pauses.
func measureInTurns(ctx context.Context, o options, c bench, n int, places []*place) (figures map[*place][]figure, err error) {
	figures = make(map[*place][]figure)
	var turns []func() (struct{}, bool)
	for _, p := range places {
		if c.pair && p.peerDir == "" {
			continue
		}
		next, stop := iter.Pull(func(yield func(struct{}) bool) {
			found, failed := p.measure(ctx, o, c, n, func() { yield(struct{}{}) })
			if figures[p] = found; failed != nil {
				err = errors.Join(err, fmt.Errorf("%s, %s: %w", c.name, p.name, failed))
			}
		})
		defer stop()
		turns = append(turns, next)
	}
	for len(turns) > 0 {
		turns = slices.DeleteFunc(turns, func(next func() (struct{}, bool)) bool {
			_, paused := next()
			return !paused
		})
	}
	return figures, err
}

// measure runs a case for the nth time. Its files stay until the end, because nodes ask for approval when many files
// are deleted at once.
func (p *place) measure(ctx context.Context, o options, c bench, n int, pause func()) ([]figure, error) {
	name := fmt.Sprint(c.name, n)
	w := work{
		o: o, dir: filepath.Join(p.dir, name), store: filepath.Join(p.store, name), peerDir: filepath.Join(p.peerDir, name),
		waitIdle: p.waitIdle, pause: pause,
	}
	if err := errors.Join(os.Mkdir(w.dir, 0o755), p.waitIdle(ctx)); err != nil {
		return nil, err
	}
	out, err := c.do(ctx, w)
	return out, errors.Join(err, p.waitIdle(ctx))
}

// sample calls f so many times, each in a turn of its own, and returns the median of its results.
func (w work) sample(times int, f func() (float64, error)) (float64, error) {
	values := make([]float64, times)
	for i := range values {
		w.pause()
		var err error
		if values[i], err = f(); err != nil {
			return 0, err
		}
	}
	return median(values), nil
}

// fill writes the large file, opened write-only, as cp and the shell do.
func fill(path string, size int) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return err
	}
	piece := make([]byte, 1<<20)
	for i := range size {
		for at := 0; at < len(piece); at += 4096 { // make every page unique
			copy(piece[at:], fmt.Sprintf("%12d %12d", i, at))
		}
		if _, err := f.Write(piece); err != nil {
			return errors.Join(err, f.Close())
		}
	}
	return f.Close()
}

// warm touches twice size MiB of memory. The host of a virtual machine reclaims free pages, and getting them back takes
// longer than writing to them. That would penalize only the places that keep earlier data in memory.
func warm(size int) error {
	memory, err := unix.Mmap(-1, 0, 2*size<<20, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE|unix.MAP_POPULATE)
	if err != nil {
		return fmt.Errorf("touch %d MiB of memory: %w", 2*size, err)
	}
	return unix.Munmap(memory)
}

// largeSamples is how often a run writes the large file, or reads it for the first time.
const largeSamples = 3

func read(ctx context.Context, w work) ([]figure, error) {
	stored := filepath.Join(w.store, "f")
	if err := errors.Join(fill(stored, w.o.size), w.waitIdle(ctx)); err != nil {
		return nil, err
	}
	piece := make([]byte, 1<<20)
	once := func() (float64, error) {
		begun := time.Now()
		f, err := os.Open(filepath.Join(w.dir, "f"))
		if err != nil {
			return 0, err
		}
		for err == nil {
			_, err = f.Read(piece)
		}
		if f.Close(); err != io.EOF {
			return 0, err
		}
		return w.rate(begun), nil
	}
	first, err := w.sample(largeSamples, func() (float64, error) {
		if err := errors.Join(w.uncache(), warm(w.o.size)); err != nil {
			return 0, err
		}
		return once()
	})
	if err != nil {
		return nil, err
	}
	again, err := w.sample(3*largeSamples, once)
	out := []figure{{"read the large file the first time, GB/s", first}, {"read the large file again, GB/s", again}}
	return out, errors.Join(err, os.Remove(stored))
}

// uncache makes a mount forget the pages of the large file. Those of the stored file stay.
func (w work) uncache() error {
	if w.dir == w.store {
		return nil
	}
	f, err := os.Open(filepath.Join(w.dir, "f"))
	if err != nil {
		return err
	}
	return errors.Join(unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED), f.Close())
}

// rate returns the GB/s of a read or write of the large file that ends now.
func (w work) rate(begun time.Time) float64 {
	return float64(w.o.size) / 1024 / time.Since(begun).Seconds()
}

func write(ctx context.Context, w work) ([]figure, error) {
	rate, err := w.sample(largeSamples, func() (float64, error) {
		if err := warm(w.o.size); err != nil {
			return 0, err
		}
		begun := time.Now()
		err := fill(filepath.Join(w.dir, "f"), w.o.size)
		rate := w.rate(begun)
		return rate, errors.Join(err, w.waitIdle(ctx), os.Remove(filepath.Join(w.store, "f")), w.waitIdle(ctx))
	})
	return []figure{{"write it, GB/s", rate}}, err
}

func files(_ context.Context, w work) ([]figure, error) {
	content := make([]byte, 1000)
	begun := time.Now()
	for i := range w.o.files {
		if err := os.WriteFile(filepath.Join(w.dir, fmt.Sprint("f", i)), content, 0o644); err != nil {
			return nil, err
		}
	}
	return []figure{{fmt.Sprintf("%d new files of 1 KB, s", w.o.files), time.Since(begun).Seconds()}}, nil
}

// gitStatus times git status in a copy of Go's sources.
func gitStatus(ctx context.Context, w work) ([]figure, error) {
	root, err := exec.CommandContext(ctx, "go", "env", "GOROOT").Output()
	if err != nil {
		return nil, err
	}
	git := func(dir string, args ...string) error {
		all := append([]string{"-C", dir, "-c", "safe.directory=*", "-c", "user.name=b", "-c", "user.email=b@localhost", "-c", "gc.auto=0"}, args...)
		if text, err := exec.CommandContext(ctx, "git", all...).CombinedOutput(); err != nil {
			return fmt.Errorf("git %s: %w: %s", args[0], err, text)
		}
		return nil
	}
	if text, err := exec.CommandContext(ctx, "cp", "-r", filepath.Join(strings.TrimSpace(string(root)), "src"), w.store).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("copy the sources of Go: %w: %s", err, text)
	}
	if err := errors.Join(git(w.store, "init", "-q"), git(w.store, "add", "."), git(w.store, "commit", "-qm", "all"), w.waitIdle(ctx)); err != nil {
		return nil, err
	}
	var times []float64
	for i := range 19 {
		w.pause()
		begun := time.Now()
		if err := git(w.dir, "status", "--porcelain"); err != nil {
			return nil, err
		}
		if i > 3 { // warm by now
			times = append(times, time.Since(begun).Seconds())
		}
	}
	return []figure{{"git status of the sources of Go, warm, s", median(times)}}, nil
}

func mean(values []float64) (sum float64) {
	for _, v := range values {
		sum += v / float64(len(values))
	}
	return sum
}

// each returns the time of one call of f, in microseconds: the median of the means of some series.
func (w work) each(f func() error) (float64, error) {
	const series, calls = 25, 400
	return w.sample(series, func() (float64, error) {
		begun := time.Now()
		for range calls {
			if err := f(); err != nil {
				return 0, err
			}
		}
		return float64(time.Since(begun).Microseconds()) / calls, nil
	})
}

func small(ctx context.Context, w work) ([]figure, error) {
	path, content := filepath.Join(w.dir, "f"), make([]byte, 4096)
	if err := errors.Join(os.WriteFile(path, content, 0o644), w.waitIdle(ctx)); err != nil {
		return nil, err
	}
	reading, err := w.each(func() error { _, err := os.ReadFile(path); return err })
	if err != nil {
		return nil, err
	}
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	writing, err := w.each(func() error { _, err := f.WriteAt(content, 0); return err })
	return []figure{{"open, read and close a small file, us", reading}, {"write 4 KiB in place, us", writing}}, errors.Join(err, f.Close())
}

func flock(_ context.Context, w work) ([]figure, error) {
	f, err := os.Create(filepath.Join(w.dir, "f"))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	var times []float64
	for i := range 10000 {
		if i%500 == 0 {
			w.pause()
		}
		begun := time.Now()
		if err := errors.Join(unix.Flock(int(f.Fd()), unix.LOCK_EX), unix.Flock(int(f.Fd()), unix.LOCK_UN)); err != nil {
			return nil, err
		}
		times = append(times, float64(time.Since(begun).Nanoseconds())/2000)
	}
	return []figure{{"flock, each call, p50, us", median(times)}, {"the same, mean, us", mean(times)}}, nil
}

// edit measures the time from writing and closing a file on one node until it is read on the other.
func edit(ctx context.Context, w work) ([]figure, error) {
	var times []float64
	for i := range 600 {
		if i%10 == 0 {
			w.pause()
		}
		name, content := fmt.Sprint("f", i%10), fmt.Sprintf("content %d", i)
		begun := time.Now()
		if err := os.WriteFile(filepath.Join(w.dir, name), []byte(content), 0o644); err != nil {
			return nil, err
		}
		if err := await(ctx, func() bool { got, _ := os.ReadFile(filepath.Join(w.peerDir, name)); return string(got) == content }); err != nil {
			return nil, err
		}
		if i >= 10 { // the first rounds create the files
			times = append(times, time.Since(begun).Seconds()*1000)
		}
		time.Sleep(5 * time.Millisecond)
	}
	return []figure{{"write and close here, read there, p50, ms", median(times)}, {"the same, p95, ms", quantile(times, 0.95)}}, nil
}

// handOver measures passing a lock to a waiter on the other node.
func handOver(ctx context.Context, w work) ([]figure, error) {
	var ends [2]*os.File
	for i, dir := range []string{w.dir, w.peerDir} {
		f, err := os.OpenFile(filepath.Join(dir, "f"), os.O_RDWR|os.O_CREATE, 0o644)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		if ends[i] = f; i == 0 {
			if err := w.waitIdle(ctx); err != nil {
				return nil, err
			}
		}
	}
	var times []float64
	if err := unix.Flock(int(ends[0].Fd()), unix.LOCK_EX); err != nil {
		return nil, err
	}
	for i := range 100 {
		if i%4 == 0 {
			w.pause()
		}
		holder, waiter := ends[i%2], ends[1-i%2]
		had := make(chan error, 1)
		go func() { had <- unix.Flock(int(waiter.Fd()), unix.LOCK_EX) }()
		time.Sleep(20 * time.Millisecond) // give it time to start waiting
		begun := time.Now()
		if err := errors.Join(unix.Flock(int(holder.Fd()), unix.LOCK_UN), <-had); err != nil {
			return nil, err
		}
		times = append(times, time.Since(begun).Seconds()*1000)
	}
	return []figure{{"flock from node to node, p50, ms", median(times)}}, nil
}

// sqlite has programs on both nodes write to one database.
func sqlite(ctx context.Context, w work) ([]figure, error) {
	const series, each = 9, 50
	write := func(dir, text string) *exec.Cmd {
		cmd := exec.CommandContext(ctx, "sqlite3", "-bail", "-cmd", ".timeout 60000", filepath.Join(dir, "t.db"))
		cmd.Stdin, cmd.Stderr = strings.NewReader(text), os.Stderr
		return cmd
	}
	if err := errors.Join(write(w.dir, "create table t (n integer);").Run(), w.waitIdle(ctx)); err != nil {
		return nil, fmt.Errorf("sqlite3: %w", err)
	}
	ms, err := w.sample(series, func() (float64, error) {
		one, two := write(w.dir, strings.Repeat("insert into t values (1);\n", each)), write(w.peerDir, strings.Repeat("insert into t values (2);\n", each))
		begun := time.Now()
		if err := errors.Join(one.Start(), two.Start()); err != nil {
			return 0, err
		}
		err := errors.Join(one.Wait(), two.Wait())
		return time.Since(begun).Seconds() * 1000 / (2 * each), err
	})
	return []figure{{"an SQLite transaction, both nodes at once, ms", ms}}, err
}
