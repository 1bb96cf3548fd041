//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// editBudget bounds the time for all edits of one kind; a tool that takes seconds for each makes fewer.
const editBudget = 20 * time.Second

// edits changes random single files, with human-like pauses, and times each until it is visible on the other side.
func edits(ctx context.Context, s *series, p *pair) error {
	all, err := list(p.a)
	if err != nil {
		return err
	}
	var files []string
	for _, path := range slices.Sorted(maps.Keys(all)) {
		if strings.HasSuffix(path, ".go") && all[path].Mode().IsRegular() {
			files = append(files, path)
		}
	}
	r := rand.New(noise(2))
	for _, kind := range []struct {
		title string
		write func(string, []byte) error
	}{{"Edit by rename", replace}, {"Edit in place", overwrite}} {
		took, err := editSome(ctx, s, p, r, kind.title, files, kind.write)
		if err != nil {
			return err
		}
		for _, rank := range []int{50, 95} {
			s.report.add(fmt.Sprintf("%s to visible, p%d, ms", kind.title, rank), p.tool.name, percentile(took, rank))
		}
	}
	if difference, err := compare(p.a, p.b); err != nil || difference != "" {
		return fmt.Errorf("after the edits the folders differ: %s%w", difference, err)
	}
	return timeFlushes(ctx, s, p)
}

// timeFlushes reports how long the disk takes to flush a new small file, as the unit for what a safe edit costs. It
// pauses as the edits do, because a machine that was idle is slower.
func timeFlushes(ctx context.Context, s *series, p *pair) error {
	var took []float64
	for i := range s.size.edits {
		d, err := timeFlush(filepath.Join(p.root, fmt.Sprint("flushed", i)))
		took = append(took, milliseconds(d))
		if err = errors.Join(err, pauseFor(ctx, 100*time.Millisecond)); err != nil {
			return err
		}
	}
	s.report.add("One fsync of a new small file, without the tool, p50, ms", p.tool.name, percentile(took, 50))
	return nil
}

// timeFlush writes a new small file, and returns how long its fsync takes.
func timeFlush(path string) (time.Duration, error) {
	f, err := os.Create(path)
	if err != nil {
		return 0, err
	}
	_, err = f.Write(make([]byte, 1000))
	begin := time.Now()
	err = errors.Join(err, f.Sync(), f.Close())
	return time.Since(begin), err
}

// editSome edits files picked at random, and returns what each edit took until it was visible, in milliseconds.
func editSome(ctx context.Context, s *series, p *pair, r *rand.Rand, title string, files []string, write func(string, []byte) error) ([]float64, error) {
	var took []float64
	for end := time.Now().Add(editBudget); len(took) < s.size.edits && time.Now().Before(end); {
		path := files[r.IntN(len(files))]
		d, err := edit(ctx, p, path, write, fmt.Appendf(nil, "// %s %d\n", title, r.Uint64()), r.IntN(2000))
		if err != nil {
			return nil, fmt.Errorf("%s of %s: %w", title, path, err)
		}
		took = append(took, d.Seconds()*1000)
		if err := pauseFor(ctx, 100*time.Millisecond+time.Duration(r.IntN(300))*time.Millisecond); err != nil {
			return nil, err
		}
	}
	return took, nil
}

// edit writes a file with token followed by more bytes, and returns the time until it is visible.
func edit(ctx context.Context, p *pair, path string, write func(string, []byte) error, token []byte, more int) (time.Duration, error) {
	content := append(slices.Clip(token), strings.Repeat("/", more)...)
	begin := time.Now()
	if err := p.changed(ctx, write(filepath.Join(p.a, path), content)); err != nil {
		return 0, err
	}
	if err := p.await(ctx, editTime, pollFast, reads(filepath.Join(p.b, path), 0, token)); err != nil {
		return 0, err
	}
	return time.Since(begin), nil
}
