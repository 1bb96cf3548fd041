package transfer

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"sync"
	"syscall"
	"time"

	"resonate/internal/folder"
	"resonate/pkg/fs/diskspace"
	"resonate/pkg/text/humanize"
)

// A disk's free bytes do not show a quota, or that one disk of a pool is full. So the room for a download is tested
// with a scratch file before a peer is asked: always for a large file, and for all files while one has met such a
// limit. The download's own file is not allocated, because it would lose its holes, and on btrfs its compression.
const (
	minTested = 8 << 20         // bytes
	limitAge  = 5 * time.Minute // a path that has not failed for this long is no longer being tried
	testPause = 20              // a failed test by writing is not repeated for this many times its duration
)

// errTested marks the error of a test, after which nothing was downloaded.
var errTested = errors.New("there is no room")

// A limit is what is known of a path whose download has found no room, although the disk had reported enough.
type limit struct {
	err        error
	at         time.Time
	tryBeside  bool      // the next temporary file is to be beside the path
	unforeseen bool      // a write has failed, so allocating may prove nothing on this disk
	notBefore  time.Time // for the next test by writing
}

// hiddenLimits has the limits by path. It is safe for concurrent use.
type hiddenLimits struct {
	testing sync.Mutex // one claim is tested at a time, or two files that each fit could both fail

	mu     sync.Mutex
	byPath map[string]limit
	swept  time.Time
}

func (h *hiddenLimits) of(path string) limit {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.byPath[path]
}

// any reports whether some path has lately met a limit.
func (h *hiddenLimits) any() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.byPath) > 0 && time.Since(h.swept) > limitAge {
		h.swept = time.Now()
		maps.DeleteFunc(h.byPath, func(_ string, l limit) bool { return time.Since(l.at) > limitAge })
	}
	return len(h.byPath) > 0
}

// note records how a job has ended.
func (h *hiddenLimits) note(j *Job, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if err == nil {
		delete(h.byPath, j.Path)
		return
	}
	if _, refused := errors.AsType[*diskspace.FullError](err); refused || !folder.NoRoom(err) {
		return
	}
	l := h.byPath[j.Path]
	l.err, l.at, l.tryBeside = err, time.Now(), mayFitElsewhere(err) && !j.isBeside()
	l.unforeseen = l.unforeseen || !errors.Is(err, errTested)
	if j.testTook > 0 {
		l.notBefore = l.at.Add(testPause * j.testTook)
	}
	if h.byPath == nil {
		h.byPath = make(map[string]limit)
	}
	h.byPath[j.Path] = l
}

// claimTested is claimRoom for a job that asks a peer. The caller releases the claim, also after an error.
func (r *Receiver) claimTested(j *Job, bytes int64) error {
	if bytes == 0 || bytes < minTested && !r.limits.any() {
		return r.claimRoom(j, bytes)
	}
	r.limits.testing.Lock()
	err := r.claimRoom(j, bytes)
	if err == nil {
		if err = r.testAllocating(j, bytes); err != nil {
			j.room.Release()
		}
	}
	r.limits.testing.Unlock()
	last := r.limits.of(j.Path)
	switch {
	case err != nil || !last.unforeseen:
		return err
	case time.Now().Before(last.notBefore) && errors.Is(last.err, errTested):
		return last.err
	}
	begun := time.Now()
	if err = r.testRoom(j, bytes, func(f *os.File) error { return r.fill(f, bytes) }); err != nil {
		j.testTook = time.Since(begun)
	}
	return err
}

// testAllocating tests the room of a job that has claimed some bytes, together with that of the other downloads.
func (r *Receiver) testAllocating(j *Job, bytes int64) error {
	if r.o.Folder.Root.InMemory() { // there it costs as much as writing
		return nil
	}
	return r.testRoom(j, bytes, func(f *os.File) error { return diskspace.Allocate(f, r.room.Allocatable(bytes)) })
}

// testRoom calls take with a scratch file where the job writes. It fails only if that shows that there is no room.
func (r *Receiver) testRoom(j *Job, bytes int64, take func(*os.File) error) error {
	testAt := func(temp string) error {
		f, err := r.o.Folder.Root.Create("fetch.test", temp+folder.Partial, 0o600)
		if err != nil {
			return err
		}
		defer r.removePartial(temp + folder.Partial)
		return errors.Join(take(f), f.Close()) // NFS reports a quota when the file is closed
	}
	var err error
	if j.isBeside() {
		err = testAt(r.tempBeside(j))
	} else if err = testAt(r.o.Folder.TempName()); j.file == nil && !j.IsLong() && mayFitElsewhere(err) && testAt(r.tempBeside(j)) == nil {
		return nil // its file will get there too
	}
	if errno, ok := errors.AsType[syscall.Errno](err); ok && folder.NoRoom(errno) {
		return fmt.Errorf("%w for %s: %w", errTested, humanize.Bytes(bytes), errno)
	}
	return nil
}

// fill writes some bytes that no disk can compress or share.
func (r *Receiver) fill(f *os.File, bytes int64) error {
	for ; bytes > 0 && r.ctx.Err() == nil; bytes -= writeBehind {
		if _, err := io.CopyN(f, rand.Reader, min(bytes, writeBehind)); err != nil {
			return err
		}
	}
	return nil
}
