package index

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"

	"resonate/pkg/fs/durable"
)

// Intents is the append-only log of swaps that are about to happen, and of records that the index does not have yet. It
// is split into generations, the files intents.1, intents.2 and so on. Only the newest is written to, and older ones
// are removed once the index covers them. Each is a sequence of records: the message's length and CRC32C (4 bytes each,
// little-endian), then the message, a protobuf. Its methods are safe for concurrent use. The caller must hold the lock
// on the index, because two processes must not open one log.
type Intents struct {
	dir string

	mu         sync.Mutex
	file       *os.File
	generation uint64
	kept       []keptFile // the earlier generations whose intents are still to be synced, oldest first
	size       int64      // of file, bytes
	dirSynced  bool       // the directory entry of file is on stable storage
	torn       error      // set if file ends in a torn record that could not be truncated
}

// A keptFile is an open generation of the log.
type keptFile struct {
	*os.File
	generation uint64
}

// intentsName is the file name prefix of a generation.
const intentsName = "intents."

// OpenIntents opens the log in dir, which must exist, and starts a new generation. It returns the intents of earlier
// runs, in order. It omits, without error, a tail torn by a crash, and any damaged record with what follows it. The old
// generations stay on disk until the first Rotate is done.
func OpenIntents(dir string) (*Intents, []Intent, error) {
	l := &Intents{dir: dir}
	left, err := l.readEarlier(durable.Remove)
	if err == nil {
		err = l.begin()
	}
	if err != nil {
		return nil, nil, fmt.Errorf("open intents: %w", err)
	}
	return l, left, nil
}

// ReadIntents returns the intents of earlier runs in dir, as OpenIntents does, without modifying the log. A missing log
// has no intents.
func ReadIntents(dir string) ([]Intent, error) {
	left, err := (&Intents{dir: dir}).readEarlier(func(string) error { return nil })
	if err != nil {
		return nil, fmt.Errorf("read intents: %w", err)
	}
	return left, nil
}

// readEarlier reads all generations on disk, and sets l.generation to the last. It passes the empty files to drop.
func (l *Intents) readEarlier(drop func(name string) error) (left []Intent, _ error) {
	generations, err := durable.Numbered[uint64](l.dir, intentsName)
	for _, g := range generations {
		found, empty, err := readGeneration(l.name(g))
		if err == nil && empty {
			err = drop(l.name(g))
		}
		if err != nil {
			return nil, err
		}
		left, l.generation = append(left, found...), g
	}
	return left, err
}

func readGeneration(name string) (found []Intent, empty bool, err error) {
	f, err := durable.OpenFile(name, os.O_RDONLY, 0)
	if err != nil {
		return nil, false, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, false, err
	}
	return readIntents(f, info.Size()), info.Size() == 0, nil
}

func (l *Intents) name(generation uint64) string {
	return filepath.Join(l.dir, intentsName+strconv.FormatUint(generation, 10))
}

// begin opens the next generation in place of the current one, which it leaves open.
func (l *Intents) begin() error {
	next := l.generation + 1
	f, err := durable.OpenFile(l.name(next), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600) // Windows cannot truncate with O_APPEND
	if err != nil {
		return err
	}
	l.file, l.generation, l.size, l.dirSynced, l.torn = f, next, 0, false, nil
	return nil
}

// frameBuffers spares a large move a new buffer for each of its many calls of Append.
var frameBuffers = sync.Pool{New: func() any { return new([]byte) }}

// Append appends intents with one system call, so that they survive the death of the process once it has returned. They
// survive a loss of power only after Sync, or syncfs(2) of the file system. After an error none is in the log.
func (l *Intents) Append(intents ...Intent) error {
	size := 0
	for i := range intents {
		if size += 256; intents[i].Bundle != nil {
			size += intents[i].Bundle.size()
		}
	}
	buffer := frameBuffers.Get().(*[]byte)
	defer frameBuffers.Put(buffer)
	*buffer = slices.Grow((*buffer)[:0], size)
	b := *buffer
	for _, i := range intents {
		var err error
		if b, err = frameIntent(b, i); err != nil {
			return fmt.Errorf("append intent for %q: %w", i.Path, err)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.torn != nil {
		return fmt.Errorf("append intents: log ends in a torn record: %w", l.torn)
	}
	if _, err := l.file.WriteAt(b, l.size); err != nil {
		if cut := l.file.Truncate(l.size); cut != nil { // a partial record would hide all later ones
			l.torn = errors.Join(err, cut)
		}
		return fmt.Errorf("append intents: %w", err)
	}
	l.size += int64(len(b))
	return nil
}

// Rotate starts a new generation. It keeps the generations from oldest on, which must hold all swaps that are logged
// but not yet recorded for the index, or those would be forgotten. done removes all older generations, including those
// of earlier runs. Call it after the index transaction that covers them; it may be retried after an error. If Rotate
// itself fails, the log remains usable, and a later Rotate removes the old generations.
func (l *Intents) Rotate(oldest uint64) (done func() error, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	old := keptFile{l.file, l.generation}
	if err := l.begin(); err != nil {
		return nil, fmt.Errorf("rotate intents: %w", err)
	}
	l.kept = append(l.kept, old)
	oldest = min(oldest, l.generation)
	if err := l.closeBefore(oldest); err != nil {
		return nil, fmt.Errorf("rotate intents: %w", err)
	}
	return func() error {
		if err := l.removeBefore(oldest); err != nil {
			return err
		}
		return l.syncNames() // so that the next Sync need not
	}, nil
}

// Generation returns the number of the generation to which Append writes.
func (l *Intents) Generation() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.generation
}

// closeBefore closes the kept generations before oldest. The caller holds the mutex.
func (l *Intents) closeBefore(oldest uint64) (err error) {
	for len(l.kept) > 0 && l.kept[0].generation < oldest {
		err = errors.Join(err, l.kept[0].Close())
		l.kept = l.kept[1:]
	}
	return err
}

// removeBefore removes the generations before current, oldest first, so that a crash leaves only the newest of them.
func (l *Intents) removeBefore(current uint64) error {
	generations, err := durable.Numbered[uint64](l.dir, intentsName)
	if err != nil {
		return fmt.Errorf("remove old intents: %w", err)
	}
	for _, g := range generations {
		if g >= current {
			break
		}
		if err := durable.Remove(l.name(g)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("remove old intents: %w", err)
		}
	}
	return nil
}

// Sync puts what was appended to the current and the kept generations on stable storage. It does not block Append.
func (l *Intents) Sync() error {
	l.mu.Lock()
	files := append(slices.Clone(l.kept), keptFile{l.file, l.generation})
	l.mu.Unlock()
	for _, f := range files {
		// A generation that was closed meanwhile has no intent that is still needed.
		if err := f.Sync(); err != nil && (!errors.Is(err, fs.ErrClosed) || f.generation == l.Generation()) {
			return fmt.Errorf("sync intents: %w", err)
		}
	}
	return l.syncNames()
}

// SyncEarlier puts the generations before the current one on stable storage, and the names of all. Call it before the
// index transaction that covers them: a power loss may undo their removal, and a part of the log must not then override
// the newer index. It also leaves the next Sync less to do.
func (l *Intents) SyncEarlier() error {
	current := l.Generation()
	generations, err := durable.Numbered[uint64](l.dir, intentsName)
	for _, g := range generations {
		if err == nil && g < current {
			err = syncUnlessEmpty(l.name(g))
		}
	}
	if err != nil {
		return fmt.Errorf("sync intents: %w", err)
	}
	return l.syncNames()
}

func syncUnlessEmpty(name string) error {
	f, err := durable.OpenFile(name, os.O_WRONLY, 0) // Windows flushes only a file that is open for writing
	if err != nil {
		return err
	}
	defer f.Close()
	if info, err := f.Stat(); err != nil || info.Size() == 0 {
		return err
	}
	return f.Sync()
}

// SyncRemovals makes it durable that old generations were removed.
func (l *Intents) SyncRemovals() error {
	if err := durable.SyncDir(l.dir); err != nil {
		return fmt.Errorf("sync intents: %w", err)
	}
	return nil
}

// syncNames makes the current generation's directory entry durable, unless it already is.
func (l *Intents) syncNames() error {
	l.mu.Lock()
	generation, named := l.generation, l.dirSynced
	l.mu.Unlock()
	if named {
		return nil
	}
	if err := durable.SyncDir(l.dir); err != nil {
		return fmt.Errorf("sync intents: %w", err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.dirSynced = l.dirSynced || l.generation == generation
	return nil
}

// Close closes the log. What it holds is returned by the next OpenIntents.
func (l *Intents) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := errors.Join(l.closeBefore(l.generation), l.file.Close()); err != nil {
		return fmt.Errorf("close intents: %w", err)
	}
	return nil
}
