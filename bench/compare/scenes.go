//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
)

// slowRate is the rate of the line in the scenes that have one, in Mbit/s.
const slowRate = 20

// A scene is something that goes on while a document is saved again and again. Each side has a disk of its own.
type scene struct {
	title   string
	size    int                                                         // of the document, in bytes
	slow    bool                                                        // the sides are joined by a line of slowRate
	fsync   bool                                                        // also time a bare fsync on the receiver's disk
	prepare func(ctx context.Context, s *series, p *pair) (load, error) // nil: nothing goes on
}

// A load is the work that goes on in a scene.
type load struct {
	run  func(ctx context.Context) error // returns when ctx is done, or earlier
	ends []condition                     // the scene is over when all of them have held; none: it is never over
}

// The scenes, with the names of their workloads.
var (
	saveNotes = scene{
		title: "Save of 2 kB while 20,000 small files are sent", size: 2000, slow: true, prepare: sendFiles(20_000, 8<<10),
	}.workload("save-notes")
	savePhotos = scene{
		title: "Save of 200 kB while 100 photos are sent", size: 200_000, slow: true, prepare: sendFiles(100, 3<<20),
	}.workload("save-photos")
	saveFilm = scene{
		title: "Save of 200 kB while a film is sent", size: 200_000, slow: true, prepare: sendFiles(1, 200<<20),
	}.workload("save-film")
	saveDisk = scene{
		title: "Save of 2 kB while the receiver's disk is busy", size: 2000, fsync: true, prepare: writeToDisk,
	}.workload("save-disk")
	saveTrees = scene{title: "Save of 2 kB while source trees are unpacked", size: 2000, prepare: unpackTrees}.workload("save-trees")
	saveIdle  = scene{title: "Save of 2 kB while nothing else happens", size: 2000}.workload("save-idle")
)

func (c scene) workload(name string) workload {
	return workload{name: name, needs: keepsTwo, disks: true, slow: c.slow, run: c.run}
}

// sendFiles moves a directory with n files of random bytes into the folder.
func sendFiles(n, size int) func(context.Context, *series, *pair) (load, error) {
	return func(_ context.Context, s *series, p *pair) (load, error) {
		aside := p.state(near, "files")
		if err := os.Mkdir(aside, 0o755); err != nil {
			return load{}, err
		}
		random, content := noise(5), make([]byte, size)
		for i := range max(n/s.size.shrink, 1) {
			_, _ = random.Read(content) // never fails
			if err := overwrite(filepath.Join(aside, fmt.Sprintf("file%07d", i)), content); err != nil {
				return load{}, err
			}
		}
		ends, err := mirrored(aside, filepath.Join(p.b, "files"))
		return load{func(context.Context) error { return os.Rename(aside, filepath.Join(p.a, "files")) }, ends}, err
	}
}

// writeToDisk overwrites a large file beside the receiver's folder again and again, and never flushes it.
func writeToDisk(_ context.Context, s *series, p *pair) (load, error) {
	return load{run: func(ctx context.Context) error {
		f, err := os.Create(p.state(distant, "other"))
		if err != nil {
			return err
		}
		block, blocks := make([]byte, 1<<20), 1500/s.size.shrink
		for i := 0; err == nil && ctx.Err() == nil; i++ {
			_, err = f.WriteAt(block, int64(i%blocks)*int64(len(block)))
		}
		return errors.Join(err, f.Close())
	}}, nil
}

// unpackTrees has tar unpack the sources of Go in the folder, six times in a row.
func unpackTrees(ctx context.Context, s *series, p *pair) (load, error) {
	const trees = 6
	sources, err := findSources(ctx, s)
	if err != nil {
		return load{}, err
	}
	archive := p.state(near, "sources.tar")
	if err := runCommand(ctx, "tar", "-C", sources, "-cf", archive, "."); err != nil {
		return load{}, err
	}
	ends, err := mirrored(sources, filepath.Join(p.b, strconv.Itoa(trees)))
	return load{func(ctx context.Context) error {
		for i := range trees {
			dir := filepath.Join(p.a, strconv.Itoa(i+1))
			if err := os.Mkdir(dir, 0o755); err != nil {
				return err
			}
			if err := runCommand(ctx, "tar", "-C", dir, "-xf", archive); err != nil && ctx.Err() == nil {
				return err
			}
		}
		return nil
	}, ends}, err
}
