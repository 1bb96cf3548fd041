//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

// A workload is a series of steps on one pair of folders.
type workload struct {
	name  string
	needs ability // tools that can do less are left out
	line  bool    // it runs over a line, once for each of -rates
	slow  bool    // it runs over a line of slowRate
	disks bool    // each side has a disk of its own
	own   shape   // the line that it needs, if it is not zero
	route route   // of a workload of catching up; else 0
	run   func(ctx context.Context, s *series, p *pair) error
}

func (w workload) title() string { return w.name }

// workloads holds all of them, in the order in which they are run.
var workloads = append([]workload{
	{name: "first", needs: updates, run: firstFile},
	{name: "source", needs: copies, run: sourceTree},
	{name: "large", needs: copies, run: largeFile},
	{name: "directory", needs: updates, run: wholeDirectory},
	{name: "away", needs: keepsMany, run: renameWithOneAway},
	{name: small, needs: copies, run: smallFiles},
	{name: flat, needs: updates, run: oneDirectory},
	{name: "sparse", needs: keepsTwo, run: sparseFile},
	{name: "patterns", needs: keepsTwo, run: manyPatterns},
	{name: "deep", needs: keepsTwo, run: deepPath},
	{name: "both", needs: keepsTwo, run: bothSides},
	{name: "conflicts", needs: keepsTwo, run: conflicts},
	{name: "nodes", needs: keepsMany, run: manyNodes},
	{name: "guests", needs: keepsMany, run: manyGuests},
	betweenDaemons.workload("return", (*catchUp).returns),
	betweenDaemons.workload("equal", (*catchUp).joinsEqual),
	betweenDaemons.workload("songs", (*catchUp).retagsSongs).onSlowLine(),
	betweenDaemons.workload("moves", (*catchUp).movesEach),
	passToDisk.workload("pass-disk", (*catchUp).passes),
	passOverSSH.workload("pass-ssh", (*catchUp).passes),
	overLine("line-source", "Sources of Go", copySources),
	overLine("line-json", "JSON files", func(_ context.Context, s *series, dir string) error {
		return makeJSON(dir, 50_000/s.size.shrink)
	}),
	overLine("line-log", "A log", makeLog),
	overLine("line-noise", "Random bytes", makeNoise),
	saveNotes, savePhotos, saveFilm, saveDisk, saveTrees, saveIdle,
}, dayWorkloads...)

// small and flat are the workloads that are run once for each number of -files.
const (
	small = "small"
	flat  = "flat"
)

// sizes holds the sizes and time limits of the workloads.
type sizes struct {
	large           int64 // bytes
	source          string
	edits           int // of each kind
	moved, stays    int // files in the directory that is moved and deleted, and beside it
	created         int // files on each side at once
	conflicts       int
	files           int           // number of small files; set by -files
	rate            int           // of the line, in Mbit/s; set by -rates
	shrink          int           // divides -files
	idle            time.Duration // how long idle costs are measured
	stepTimeout     time.Duration // time limit of one step
	conflictTimeout time.Duration // time limit for conflicts, which some tools leave to the user
	leadIn          time.Duration // how long a scene goes on before the first save
	sceneTimeout    time.Duration // time limit for all saves of a scene
	notice          time.Duration // how long a daemon may wait before it scans a change
}

var (
	fullSize = sizes{
		large: 1 << 30, source: "src", edits: 30, moved: 5000, stays: 16000, created: 2000, conflicts: 20, shrink: 1,
		idle: 30 * time.Second, stepTimeout: 15 * time.Minute, conflictTimeout: time.Minute,
		leadIn: 2 * time.Second, sceneTimeout: 30 * time.Second, notice: 7 * time.Second,
	}
	quickSize = sizes{
		large: 16 << 20, source: "src/go", edits: 3, moved: 200, stays: 700, created: 100, conflicts: 5, shrink: 100,
		idle: time.Second, stepTimeout: time.Minute, conflictTimeout: 10 * time.Second,
		leadIn: time.Second, sceneTimeout: 10 * time.Second,
	}
)

// A series is one run of this program.
type series struct {
	o       options
	size    sizes
	traffic meter
	notes   io.Writer
	report  *report
	leftOut []string // tools and workloads already reported as left out
}

// many returns a number of files, as -scale and -quick change it.
func (s *series) many(n int) int { return max(1, int(float64(n)*s.o.scale)/s.size.shrink) }

// runAll has one tool do one workload, in all its sizes and over all its lines.
func (s *series) runAll(ctx context.Context, w workload, t tool) error {
	unable := t.ability < w.needs || w.route != 0 && !t.takes(w.route)
	if unable || t.lineOnly && !w.line && !s.o.slows(w) {
		return nil
	}
	if t.missing() {
		s.leaveOut(t.name, "it is not on the PATH")
		return nil
	}
	if s.o.delay > 0 && w.needs == keepsMany {
		s.leaveOut(w.name, "it has more than the two sides that -delay joins")
		return nil
	}
	shapes := s.o.shapes(w)
	if _, private := s.traffic(); !private && (w.disks || shapes[0] != shape{}) {
		s.report.fail(t.name, w.name, errors.New("lines and disks need Linux and root"))
		return nil
	}
	numbers := s.o.files
	if w.name != small && w.name != flat {
		numbers = numbers[:1]
	}
	for _, n := range numbers {
		for _, shape := range shapes {
			s.size.files, s.size.rate = max(n/s.size.shrink, filesPerDirectory), shape.rate
			l, err := newLine(ctx, shape)
			if err != nil {
				return err
			}
			if err := errors.Join(s.run(ctx, w, t, l), l.close()); err != nil {
				return err
			}
		}
	}
	return nil
}

// leaveOut reports once that a tool or a workload is not run.
func (s *series) leaveOut(name, reason string) {
	if !slices.Contains(s.leftOut, name) {
		s.leftOut = append(s.leftOut, name)
		fmt.Fprintf(s.notes, "%s is left out: %s\n", name, reason)
	}
}

// slows reports whether -slow puts a workload on a slow line.
func (o options) slows(w workload) bool {
	return o.slow && (w.route == betweenDaemons || w.route == passOverSSH)
}

// shapes returns the lines over which a workload runs: at least one.
func (o options) shapes(w workload) (all []shape) {
	switch {
	case w.line:
		for _, rate := range o.rates {
			all = append(all, shape{rate, fastBucket, o.delay})
		}
		return all
	case w.own != shape{}:
		return []shape{{w.own.rate, w.own.bucket, o.delay}}
	case w.slow || o.slows(w):
		return []shape{{slowRate, slowBucket, o.delay}}
	case w.route == passToDisk:
		return []shape{{}}
	}
	return []shape{{delay: o.delay}}
}

// run has one tool do one workload on folders of its own. It fails only if ctx is done or the folders cannot be
// removed. A tool's failure goes into the report.
func (s *series) run(ctx context.Context, w workload, t tool, l *line) error {
	s.report.column(t.name)
	fmt.Fprintf(s.notes, "%s %s: %s\n", time.Now().Format(time.TimeOnly), w.name, t.name)
	p, err := newPair(ctx, t, l, w.disks, s.o.work, s.o.resonate)
	if err != nil {
		return err
	}
	failed := w.run(ctx, s, p)
	ended := p.end()
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case failed != nil:
		fmt.Fprintf(s.notes, "%s failed: %v\n", t.name, failed)
		s.report.fail(t.name, w.name, failed)
		return nil
	}
	return ended
}

// firstSync is the suffix of the rows for steps that begin with one folder empty.
const firstSync = ", first sync"

// step calls timed, and reports the time, and the traffic if bytes is set. For a first sync it also reports the CPU
// time.
func (s *series) step(ctx context.Context, p *pair, row string, bytes bool, act func() error, want ...condition) error {
	_, err := s.stepResult(ctx, p, row, bytes, act, want...)
	return err
}

// stepResult is like step, and also returns the result.
func (s *series) stepResult(ctx context.Context, p *pair, row string, bytes bool, act func() error, want ...condition) (result, error) {
	before := p.procs.past + p.procs.cpu()
	r, err := s.measure(ctx, p, row, bytes, act, want...)
	if err != nil {
		return r, err
	}
	if !strings.HasSuffix(row, firstSync) || r.cpu == 0 || p.tool.ability < keepsTwo {
		return r, p.waitIdle(ctx)
	}
	// A tool may postpone work until the transfer has been over for a while.
	err = errors.Join(pauseFor(ctx, s.size.leadIn), p.waitIdle(ctx))
	s.report.add(row+", CPU until rest, s", p.tool.name, (p.procs.past + p.procs.cpu() - before).Seconds())
	return r, err
}

// syncOnce measures the first sync of folder a.
func (s *series) syncOnce(ctx context.Context, p *pair, title string, bytes bool) error {
	want, err := mirrored(p.a, p.b)
	if err == nil {
		err = s.step(ctx, p, title+firstSync, bytes, func() error { return p.begin(ctx) }, want...)
	}
	return err
}

// measure is like stepResult, but does not wait until the tool is idle.
func (s *series) measure(ctx context.Context, p *pair, row string, bytes bool, act func() error, want ...condition) (result, error) {
	if err := s.readyMachine(warmedForAny); err != nil {
		return result{}, err
	}
	r, err := s.timed(ctx, p, s.size.stepTimeout, act, want...)
	if err != nil {
		return r, fmt.Errorf("%s: %w", row, err)
	}
	s.report.add(row+", s", p.tool.name, r.took.Seconds())
	if strings.HasSuffix(row, firstSync) && r.cpu > 0 {
		s.report.add(row+", CPU s", p.tool.name, r.cpu.Seconds())
	}
	if bytes && r.wired && p.tool.ability > copies {
		s.report.add(row+", MiB sent", p.tool.name, float64(r.sent)/(1<<20))
	}
	return r, nil
}

// readyMachine keeps earlier work from slowing down a measurement. A quick run goes without.
func (s *series) readyMachine(memory int64) error {
	if s.o.quick {
		return nil
	}
	syscall.Sync() // a tool that syncs the file system must not pay for what was written in preparation
	return warm(memory)
}

// firstFile starts on empty folders.
func firstFile(ctx context.Context, s *series, p *pair) error {
	content := []byte("first")
	return s.step(ctx, p, "Start to first file", false, func() error {
		if err := os.WriteFile(filepath.Join(p.a, "first"), content, 0o644); err != nil {
			return err
		}
		return p.begin(ctx)
	}, reads(filepath.Join(p.b, "first"), 0, content))
}

// findSources returns the directory with the sources of Go, or that of -tree.
func findSources(ctx context.Context, s *series) (string, error) {
	if s.o.tree != "" {
		return s.o.tree, nil
	}
	goroot, err := exec.CommandContext(ctx, "go", "env", "GOROOT").Output()
	if err != nil {
		return "", fmt.Errorf("find the sources of Go: %w", err)
	}
	from, err := filepath.EvalSymlinks(filepath.Join(strings.TrimSpace(string(goroot)), s.size.source))
	if err != nil {
		return "", fmt.Errorf("find the sources of Go: %w", err)
	}
	return from, nil
}

// copySources copies the sources of Go into dir.
func copySources(ctx context.Context, s *series, dir string) error {
	from, err := findSources(ctx, s)
	if err != nil {
		return err
	}
	return os.CopyFS(dir, os.DirFS(from))
}

// sourceTree starts with the sources of Go in one folder, and then edits files in it.
func sourceTree(ctx context.Context, s *series, p *pair) error {
	if err := copySources(ctx, s, p.a); err != nil {
		return err
	}
	if err := s.syncOnce(ctx, p, "Sources of Go", true); err != nil || p.tool.ability < updates || s.o.brief {
		return err
	}
	return edits(ctx, s, p)
}

// changed pushes a change if the tool needs that. err is the error of making the change.
func (p *pair) changed(ctx context.Context, err error) error {
	if err != nil {
		return err
	}
	return p.push(ctx)
}

// wholeDirectory moves and then deletes a directory with less than a quarter of the folder's files: tools ask for
// confirmation when more is deleted at once.
func wholeDirectory(ctx context.Context, s *series, p *pair) error {
	if err := makeFiles(filepath.Join(p.a, "old"), s.size.moved); err != nil {
		return err
	}
	if err := makeFiles(filepath.Join(p.a, "stays"), s.size.stays); err != nil {
		return err
	}
	want, err := mirrored(p.a, p.b)
	if err != nil {
		return err
	}
	if _, err := s.timed(ctx, p, s.size.stepTimeout, func() error { return p.begin(ctx) }, want...); err != nil {
		return err
	}
	if err := p.waitIdle(ctx); err != nil {
		return err
	}
	title := fmt.Sprintf("Directory of %d files renamed", s.size.moved)
	if err := s.renameDirectory(ctx, p, title); err != nil {
		return err
	}
	var removal time.Duration
	r, err := s.stepResult(ctx, p, "And deleted", false, func() error {
		begin := time.Now()
		err := os.RemoveAll(filepath.Join(p.a, "new"))
		removal = time.Since(begin)
		return p.changed(ctx, err)
	}, absent(filepath.Join(p.b, "new")))
	if err == nil {
		s.report.add("And deleted, from the end of the removal, s", p.tool.name, (r.took - removal).Seconds())
	}
	return err
}

// renameDirectory times the rename of the directory "old" to "new".
func (s *series) renameDirectory(ctx context.Context, p *pair, title string) error {
	before, after := filepath.Join(p.a, "old"), filepath.Join(p.a, "new")
	want, err := mirrored(before, filepath.Join(p.b, "new"))
	if err != nil {
		return err
	}
	return s.step(ctx, p, title, true, func() error {
		return p.changed(ctx, os.Rename(before, after))
	}, append(want, absent(filepath.Join(p.b, "old")))...)
}

// renameWithOneAway renames a directory after two of three members have restarted. The third stays away, so they cannot
// compare their trees with all members.
func renameWithOneAway(ctx context.Context, s *series, p *pair) error {
	third := filepath.Join(p.root, "c")
	err := errors.Join(os.Mkdir(third, 0o755), makeFiles(filepath.Join(p.a, "old"), s.size.moved))
	if err != nil {
		return err
	}
	want, err := mirrored(p.a, third)
	if err != nil {
		return err
	}
	first := func() error {
		peer := fmt.Sprintf("%s:%d", p.line.remote(), p.ports[0])
		return errors.Join(p.begin(ctx), p.procs.spawn(p.resonate, "-dir", third, "-port", "0", "-peer", peer))
	}
	restart := func() error {
		return errors.Join(p.procs.stop(), p.begin(ctx), os.WriteFile(filepath.Join(p.a, "restarted"), nil, 0o644))
	}
	if _, err := s.timed(ctx, p, s.size.stepTimeout, first, want...); err != nil {
		return err
	}
	if err := p.waitIdle(ctx); err != nil {
		return err
	}
	if _, err := s.timed(ctx, p, s.size.stepTimeout, restart, exists(filepath.Join(p.b, "restarted"), 0)); err != nil {
		return err
	}
	if err := p.waitIdle(ctx); err != nil {
		return err
	}
	return s.renameDirectory(ctx, p, "The same after a restart, with one member away")
}
