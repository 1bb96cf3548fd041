//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// The workloads in this file look for costs that grow faster than the work. Only resonate runs them.

func (p *pair) isResonate() bool { return p.tool.name == "resonate" || p.tool.name == before }

// sparseFile starts with a huge file that has data in only three places, and then changes single bytes in its holes.
func sparseFile(ctx context.Context, s *series, p *pair) error {
	if !p.isResonate() {
		return nil
	}
	here, there := filepath.Join(p.a, "large"), filepath.Join(p.b, "large")
	size, data := 20*s.size.large, make([]byte, 1<<20)
	err := os.WriteFile(here, nil, 0o644)
	for i, at := range []int64{0, size / 3, size - int64(len(data))} {
		_, _ = noise(uint64(i)).Read(data) // never fails
		err = errors.Join(err, writeAt(here, at, data))
	}
	if err != nil {
		return err
	}
	title := "Sparse file of " + formatSize(size)
	if err := s.step(ctx, p, title+firstSync, false, func() error { return p.begin(ctx) }, exists(there, size)); err != nil {
		return err
	}
	for i, row := range []string{", 1 byte changed", ", another byte"} { // the receiver copies, and then patches
		cpu := p.procs.cpu()
		if err := changeByte(ctx, s, p, title+row, here, size/int64(2+3*i)); err != nil {
			return err
		}
		s.report.add(title+row+", CPU s", p.tool.name, (p.procs.cpu() - cpu).Seconds())
	}
	var st unix.Stat_t
	if err := unix.Stat(there, &st); err != nil {
		return err
	}
	s.report.add(title+", MiB that the copy takes", p.tool.name, float64(st.Blocks)*512/(1<<20))
	return nil
}

// nextData returns the offset of the first data in f from at on, or its size if only a hole follows.
func nextData(f *os.File, at int64) int64 {
	data, err := f.Seek(at, unix.SEEK_DATA)
	if errors.Is(err, syscall.ENXIO) {
		data, err = f.Seek(0, unix.SEEK_END)
	}
	if err != nil {
		return at
	}
	return max(at, data)
}

// patternForms are the kinds of lines in the ignore file of manyPatterns. They resemble the paths of makeFiles, and
// match none.
var patternForms = []string{
	"file%07d.bak", "/dir%04d/cache", "*.ext%d", "file%07d-*", "dir%04d/**/*.o", "*file%d?tmp*", "**/build%d/", "!keep%d.[ch]",
	"*.[Ll][Oo][Gg]%d", "dir*/file%07d_[0-9]*",
}

// manyPatterns syncs many small files twice: without ignore rules, and with 10,000 of them.
func manyPatterns(ctx context.Context, s *series, p *pair) error {
	if !p.isResonate() {
		return nil
	}
	var rules []byte
	const count = 10000
	for i := range count {
		rules = fmt.Appendf(rules, patternForms[i%len(patternForms)]+"\n", i)
	}
	if err := syncWithRules(ctx, s, p, "no ignore patterns", nil); err != nil {
		return err
	}
	if err := errors.Join(p.procs.stop(), os.RemoveAll(p.a), os.RemoveAll(p.b)); err != nil {
		return err
	}
	second, err := newPair(ctx, p.tool, nil, false, s.o.work, p.resonate)
	if err != nil {
		return err
	}
	err = syncWithRules(ctx, s, second, fmt.Sprintf("%d ignore patterns", count), rules)
	return errors.Join(err, second.end())
}

// syncWithRules measures the first sync of small files beside an ignore file.
func syncWithRules(ctx context.Context, s *series, p *pair, title string, rules []byte) error {
	if err := errors.Join(makeFiles(p.a, s.size.files), overwrite(filepath.Join(p.a, ".resonateignore"), rules)); err != nil {
		return err
	}
	return s.syncOnce(ctx, p, fmt.Sprintf("%d small files, %s", s.size.files, title), false)
}

// deepPath starts with a chain of directories that is far deeper than resonate syncs. It measures until the deepest
// file within the limit has arrived, and counts the CPU time until both daemons are idle.
func deepPath(ctx context.Context, s *series, p *pair) error {
	if !p.isResonate() {
		return nil
	}
	const depth, limit = 5000, 512
	last := strings.Repeat("d/", limit-1) + "f"
	if err := errors.Join(makeChain(p.a, depth), overwrite(filepath.Join(p.a, last), nil)); err != nil {
		return err
	}
	begin := time.Now()
	if err := p.begin(ctx); err != nil {
		return err
	}
	if err := p.await(ctx, s.size.stepTimeout, pollSlow, exists(filepath.Join(p.b, last), 0)); err != nil {
		return err
	}
	title := fmt.Sprintf("Path %d directories deep", depth)
	s.report.add(fmt.Sprintf("%s, until %d levels have arrived, s", title, limit), p.tool.name, time.Since(begin).Seconds())
	err := p.waitIdle(ctx)
	s.report.add(title+", CPU s until idle", p.tool.name, p.procs.cpu().Seconds())
	return err
}

// makeChain makes n directories below top, each in the one before. Their paths may be too long for the kernel.
func makeChain(top string, n int) error {
	dir, err := unix.Open(top, unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	for ; err == nil && n >= 0; n-- {
		above := dir
		if n > 0 {
			err = unix.Mkdirat(above, "d", 0o755)
		}
		if n > 0 && err == nil {
			dir, err = unix.Openat(above, "d", unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
		}
		unix.Close(above)
	}
	return err
}

// reportPeak reports the highest resident set sizes that the tool's processes have had: the largest, and their sum.
func reportPeak(s *series, p *pair, title string) {
	var most, sum float64
	for _, process := range p.procs.family() {
		peak := statusMiB(process.pid, "VmHWM")
		most, sum = max(most, peak), sum+peak
	}
	if most > 0 {
		s.report.add(title+", peak memory of the largest process (RSS), MiB", p.tool.name, most)
		s.report.add(title+", peak memory of all processes (RSS), MiB", p.tool.name, sum)
	}
}
