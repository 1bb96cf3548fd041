package storesync

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"resonate/internal/store/format"
	"resonate/pkg/timers"
)

// This file downloads the packs from which a play serves blocks (source.go). It keeps the decrypted blocks in temporary
// files, so that a pack is downloaded once for all the files in it.

// maxFetched is how many packs are kept on disk. The replica fetches up to 64 large files in turns, so fewer would have
// packs downloaded again and again.
const maxFetched = 96

// downloads is a cache of the packs that plays have asked for. It survives a play that is interrupted or repeated. The
// methods are safe for concurrent use.
type downloads struct {
	ctx     context.Context
	cancel  context.CancelFunc
	reader  reader
	slots   chan struct{} // has a value for each large pack in memory
	running sync.WaitGroup

	mu       sync.Mutex
	fetched  []*fetchedPack // ordered from the least to the most recently used
	good     []format.Name  // the packs that were verified since the last call of takeGood
	expected map[expectation]bool
}

// An expectation identifies an announcement by its path and size, so that a repeated play does not add it to
// Status.ToFetch twice.
type expectation struct {
	path  string
	bytes int64
}

// A fetchedPack is a pack in the download cache. Its decrypted blocks are in a temporary file.
type fetchedPack struct {
	name    format.Name
	ready   chan struct{} // closed when the download has ended
	err     error
	file    *os.File // nil: not downloaded, or dropped
	offsets []int64
}

func newDownloads(ctx context.Context, r reader) *downloads {
	d := &downloads{reader: r, slots: make(chan struct{}, parallelPacks), expected: make(map[expectation]bool)}
	d.ctx, d.cancel = context.WithCancel(ctx)
	return d
}

// beginDownloads creates the cache of downloaded packs, unless it exists.
func (s *Store) beginDownloads(ctx context.Context) {
	if s.downloads == nil {
		s.downloads = newDownloads(ctx, s.reader())
		s.update(func(*Status) { s.receivedBefore = s.o.Received() })
	}
}

// endDownloads cancels the running downloads, and removes the cache of downloaded packs. No play may be running.
func (s *Store) endDownloads() {
	if s.downloads != nil {
		s.downloads.close()
		s.downloads = nil
		s.update(func(status *Status) { status.Fetched, status.ToFetch = 0, 0 })
	}
}

// read reads a block into p. Its pack is downloaded once, however many streams ask for it.
func (d *downloads) read(ctx context.Context, at blockLocation, p []byte) error {
	for ctx.Err() == nil {
		f := d.use(at.pack)
		if done, err := d.readFetched(f, int(at.at), p); done {
			return err
		}
		timers.ResetIdle(ctx) // the play does not time out: the backend knows better whether bytes arrive
		select {
		case <-f.ready:
		case <-time.After(maxWait / 3):
		case <-ctx.Done():
		}
	}
	return context.Cause(ctx)
}

// use returns the cache entry of p, and marks it as the most recently used. If there is none, it starts the download,
// and evicts the least recently used pack from a full cache.
func (d *downloads) use(p *pack) *fetchedPack {
	d.mu.Lock()
	defer d.mu.Unlock()
	if i := slices.IndexFunc(d.fetched, func(f *fetchedPack) bool { return f.name == p.name }); i >= 0 {
		f := d.fetched[i]
		d.fetched = append(slices.Delete(d.fetched, i, i+1), f)
		return f
	}
	if i := slices.IndexFunc(d.fetched, (*fetchedPack).hasEnded); i >= 0 && len(d.fetched) >= maxFetched {
		d.fetched[i].drop()
		d.fetched = slices.Delete(d.fetched, i, i+1)
	}
	f := &fetchedPack{name: p.name, ready: make(chan struct{}), offsets: offsetsOf(p.blocks)}
	d.fetched = append(d.fetched, f)
	d.running.Go(func() {
		defer close(f.ready)
		file, err := d.download(p)
		d.mu.Lock()
		defer d.mu.Unlock()
		if f.file, f.err = file, err; err == nil {
			d.good = append(d.good, p.name)
		}
	})
	return f
}

// download reads a pack into a temporary file. The file may be non-nil even with an error. Only large packs count
// against the limit on concurrent downloads.
func (d *downloads) download(p *pack) (*os.File, error) {
	if p.blocks.Size() >= smallPack {
		d.slots <- struct{}{}
		defer func() { <-d.slots }()
	}
	blocks, err := d.reader.pack(d.ctx, p)
	if err != nil {
		return nil, err
	}
	file, err := os.CreateTemp(filepath.Join(d.reader.cache.dir, packsDir), "")
	if err == nil {
		w := bufio.NewWriterSize(file, int(min(p.blocks.Size(), 256<<10)))
		for _, b := range blocks {
			w.Write(b) // Flush reports the error
		}
		err = w.Flush()
	}
	if err != nil {
		err = &refusedPack{p.name, fmt.Errorf("keep a pack of the store on this machine: %w", err)}
	}
	return file, err
}

// readFetched reads block i of a pack. It returns false if the pack is not on disk, and has not failed.
func (d *downloads) readFetched(f *fetchedPack, i int, p []byte) (done bool, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if f.err != nil || f.file == nil {
		return f.err != nil, f.err
	}
	_, err = f.file.ReadAt(p, f.offsets[i])
	return true, err
}

// busy reports whether a pack is being downloaded.
func (d *downloads) busy() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.ContainsFunc(d.fetched, func(f *fetchedPack) bool { return !f.hasEnded() })
}

// takeGood returns the packs that were verified since the last call. It drops the failed ones from the cache, so that
// they can be retried.
func (d *downloads) takeGood() (good []format.Name) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.fetched = slices.DeleteFunc(d.fetched, func(f *fetchedPack) bool {
		if f.err != nil {
			f.drop()
		}
		return f.err != nil
	})
	good, d.good = d.good, nil
	return good
}

// expect records that an announcement is counted in the total of the download, and reports whether it was not counted
// before.
func (d *downloads) expect(e expectation) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	known := d.expected[e]
	d.expected[e] = true
	return !known
}

// close cancels the downloads, and drops all packs. No call of read may be running.
func (d *downloads) close() {
	d.cancel()
	d.running.Wait()
	for _, f := range d.fetched {
		f.drop()
	}
}

func (f *fetchedPack) hasEnded() bool { return f.file != nil || f.err != nil }

// drop removes the file. If that fails, the next start does.
func (f *fetchedPack) drop() {
	if f.file != nil {
		_ = errors.Join(f.file.Close(), os.Remove(f.file.Name()))
		f.file = nil
	}
}
