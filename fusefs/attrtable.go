package fusefs

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"hash/crc32"
	"os"
	"sync"

	"resonate/pkg/fs/durable"
)

// This file stores the attributes that a mount shows in place of those on the disk. A download gives a file another
// inode and ctime, and changes its directory. Programs must not see that.
//
// The table is a cache. Without an entry, programs see a change of the inode number or the ctime, and nothing worse.

// shownAttrs are the attributes that a download or an eviction changes. Times are nanoseconds since 1970.
type shownAttrs struct {
	Number, Size, Blocks uint64
	MTime, CTime         int64
	Mode                 uint32 // never shown; it only helps to detect a change
}

// A shownEntry has the attributes to show for one file. Content and Change are hashes of the real attributes for which
// the entry is valid.
type shownEntry struct {
	Content, Change      uint64
	Number, Size, Blocks uint64
	MTime, CTime         int64
}

func (a shownAttrs) content() uint64 { return shownHash("", a.Size, uint64(a.MTime)) }
func (a shownAttrs) change() uint64  { return shownHash("", uint64(a.Mode), uint64(a.CTime)) }

// shownHash hashes a name and some numbers. The result is the same in every run, so it can be stored.
func shownHash(name string, words ...uint64) uint64 {
	buf := make([]byte, 0, 128)
	for _, w := range words {
		buf = binary.LittleEndian.AppendUint64(buf, w)
	}
	sum := sha256.Sum256(append(buf, name...))
	return binary.LittleEndian.Uint64(sum[:])
}

// shownGeneration is the number of recently used entries that a table keeps at least. It keeps twice as many at most.
const shownGeneration = 1 << 17

// A shownTable has the attributes that programs see in place of those on disk, so that downloads and evictions stay
// hidden. Its keys are hashes that identify files and directories. The zero value is empty. It is safe for concurrent
// use.
type shownTable struct {
	mu         sync.Mutex
	young, old map[uint64]shownEntry
}

// Put makes get return shown for as long as the file's real attributes equal real.
func (t *shownTable) Put(key uint64, real, shown shownAttrs) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.put(key, shownEntry{real.content(), real.change(), shown.Number, shown.Size, shown.Blocks, shown.MTime, shown.CTime})
}

func (t *shownTable) put(key uint64, e shownEntry) {
	delete(t.old, key)
	if t.young == nil || len(t.young) >= shownGeneration {
		t.young, t.old = make(map[uint64]shownEntry), t.young
	}
	t.young[key] = e
}

// delete removes an entry.
func (t *shownTable) delete(key uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.young, key)
	delete(t.old, key)
}

// get returns the attributes to show for a file, given its real ones. If the file has changed since Put, the real ctime
// is shown. If its size or mtime has changed, only the inode number is still replaced, and edited is true.
func (t *shownTable) get(key uint64, real shownAttrs) (a shownAttrs, edited bool) {
	t.mu.Lock()
	e, ok := t.young[key]
	if !ok {
		if e, ok = t.old[key]; ok {
			t.put(key, e)
		}
	}
	t.mu.Unlock()
	if a = real; !ok {
		return a, false
	}
	if a.Number = e.Number; e.Content != real.content() {
		return a, true
	}
	a.Size, a.Blocks, a.MTime = e.Size, e.Blocks, e.MTime
	if e.Change == real.change() {
		a.CTime = e.CTime
	}
	return a, false
}

// shownHeader begins the file: see docs/formats.md.
const shownHeader = "resonate inodes 1\n"

type shownRecord struct {
	Key   uint64
	Entry shownEntry
}

// save writes the table to a file.
func (t *shownTable) save(path string) error { return durable.ReplaceFile(path, t.encode()) }

func (t *shownTable) encode() []byte {
	t.mu.Lock()
	defer t.mu.Unlock()
	records := make([]shownRecord, 0, len(t.old)+len(t.young))
	for _, entries := range []map[uint64]shownEntry{t.old, t.young} {
		for key, e := range entries {
			records = append(records, shownRecord{key, e})
		}
	}
	data, _ := binary.Append([]byte(shownHeader), binary.LittleEndian, records) // all fields have a fixed size
	return binary.LittleEndian.AppendUint32(data, crc32.ChecksumIEEE(data))
}

// load adds the entries of a file. It ignores a file that is missing or damaged.
func (t *shownTable) load(path string) {
	if data, err := os.ReadFile(path); err == nil {
		t.decode(data)
	}
}

func (t *shownTable) decode(data []byte) {
	end := len(data) - crc32.Size
	if end < len(shownHeader) || !bytes.HasPrefix(data, []byte(shownHeader)) || binary.LittleEndian.Uint32(data[end:]) != crc32.ChecksumIEEE(data[:end]) {
		return
	}
	records := make([]shownRecord, (end-len(shownHeader))/binary.Size(shownRecord{}))
	_, _ = binary.Decode(data[len(shownHeader):end], binary.LittleEndian, records) // data is long enough
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range records {
		t.put(r.Key, r.Entry)
	}
}
