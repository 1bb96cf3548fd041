// Package shown stores the attributes that a mount shows in place of those on the disk. A download gives a file another
// inode and ctime, and changes its directory. Programs must not see that.
//
// The table is a cache. Without an entry, programs see a change of the inode number or the ctime, and nothing worse.
package shown

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"hash/crc32"
	"os"
	"sync"

	"resonate/durable"
)

// Attrs are the attributes that a download or an eviction changes. Times are nanoseconds since 1970.
type Attrs struct {
	Number, Size, Blocks uint64
	MTime, CTime         int64
	Mode                 uint32 // only compared
}

// An entry has the attributes to show, and hashes of the real ones for which they are valid.
type entry struct {
	Content, Change      uint64
	Number, Size, Blocks uint64
	MTime, CTime         int64
}

func (a Attrs) content() uint64 { return Hash("", a.Size, uint64(a.MTime)) }
func (a Attrs) change() uint64  { return Hash("", uint64(a.Mode), uint64(a.CTime)) }

// Hash returns a key that is the same in every run.
func Hash(name string, words ...uint64) uint64 {
	buf := make([]byte, 0, 128)
	for _, w := range words {
		buf = binary.LittleEndian.AppendUint64(buf, w)
	}
	sum := sha256.Sum256(append(buf, name...))
	return binary.LittleEndian.Uint64(sum[:])
}

// generation is the number of recently used entries that a table keeps at least. It keeps twice as many at most.
const generation = 1 << 17

// A Table maps keys of files and directories to attributes. The zero value is empty. It is safe for concurrent use.
type Table struct {
	mu         sync.Mutex
	young, old map[uint64]entry
}

// Put makes Get return shown for as long as the file has the attributes real.
func (t *Table) Put(key uint64, real, shown Attrs) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.put(key, entry{real.content(), real.change(), shown.Number, shown.Size, shown.Blocks, shown.MTime, shown.CTime})
}

func (t *Table) put(key uint64, e entry) {
	delete(t.old, key)
	if t.young == nil || len(t.young) >= generation {
		t.young, t.old = make(map[uint64]entry), t.young
	}
	t.young[key] = e
}

// Delete removes an entry.
func (t *Table) Delete(key uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.young, key)
	delete(t.old, key)
}

// Get returns the attributes to show for a file with the attributes real. Any change of the file reveals its real
// ctime. A change of its size or mtime reveals all but its inode number, and edited reports that.
func (t *Table) Get(key uint64, real Attrs) (a Attrs, edited bool) {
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

// header begins the file: see docs/formats.md.
const header = "resonate inodes 1\n"

type record struct {
	Key   uint64
	Entry entry
}

// Save writes the table to a file.
func (t *Table) Save(path string) error { return durable.ReplaceFile(path, t.encode()) }

func (t *Table) encode() []byte {
	t.mu.Lock()
	defer t.mu.Unlock()
	records := make([]record, 0, len(t.old)+len(t.young))
	for _, entries := range []map[uint64]entry{t.old, t.young} {
		for key, e := range entries {
			records = append(records, record{key, e})
		}
	}
	data, _ := binary.Append([]byte(header), binary.LittleEndian, records) // all fields have a fixed size
	return binary.LittleEndian.AppendUint32(data, crc32.ChecksumIEEE(data))
}

// Load adds the entries of a file. It ignores a file that is missing or damaged.
func (t *Table) Load(path string) {
	if data, err := os.ReadFile(path); err == nil {
		t.decode(data)
	}
}

func (t *Table) decode(data []byte) {
	end := len(data) - crc32.Size
	if end < len(header) || !bytes.HasPrefix(data, []byte(header)) || binary.LittleEndian.Uint32(data[end:]) != crc32.ChecksumIEEE(data[:end]) {
		return
	}
	records := make([]record, (end-len(header))/binary.Size(record{}))
	_, _ = binary.Decode(data[len(header):end], binary.LittleEndian, records) // data is long enough
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range records {
		t.put(r.Key, r.Entry)
	}
}
