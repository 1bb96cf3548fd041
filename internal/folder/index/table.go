package index

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"go.etcd.io/bbolt"

	"resonate/merkle"
	"resonate/pkg/encoding/wire"
)

// rootID is the directory ID of the folder itself.
const rootID = 1

// The buckets and the keys of the state bucket; part of the format.
var (
	stateBucket   = []byte("state")
	recordsBucket = []byte("records")
	blocksBucket  = []byte("blocks")
	bundlesBucket = []byte("bundles")

	metaKey     = []byte("meta")
	countersKey = []byte("counters")
)

// counters are kept beside the records.
type counters struct {
	last        uint64 // the last directory ID assigned
	count       uint64 // of records, including those with only an ID
	bundleCount uint64
}

func (n *counters) fields(c *wire.Codec) {
	wire.Uint(c, 1, &n.last)
	wire.Uint(c, 2, &n.count)
	wire.Uint(c, 3, &n.bundleCount)
}

// A table is the records as one transaction sees them.
type table struct {
	tx                     *bbolt.Tx
	state, records, blocks *bbolt.Bucket
	bundles                *bbolt.Bucket // nil: there never was a bundle
	counters
	dirs    map[string]uint64      // cache of directory IDs by path
	open    map[string]*openBundle // by key
	format  uint32                 // the least that what this transaction has written needs
	taken   lastTaken
	decoder decoder
	decoded []byte // the last record that was written, and found valid
	scratch []byte
	toPrune []string
}

// A snapshotID changes with each commit. The IDs of transactions start again in a file that Shrink has made.
type snapshotID struct {
	db *bbolt.DB
	tx int
}

func (t *table) snapshot() snapshotID { return snapshotID{t.tx.DB(), t.tx.ID()} }

func attach(tx *bbolt.Tx) *table {
	return &table{
		tx:      tx,
		state:   tx.Bucket(stateBucket),
		records: tx.Bucket(recordsBucket),
		blocks:  tx.Bucket(blocksBucket),
		bundles: tx.Bucket(bundlesBucket),
		dirs:    make(map[string]uint64),
		open:    make(map[string]*openBundle),
	}
}

// begin attaches to a database that has been created.
func begin(tx *bbolt.Tx) (*table, error) {
	t := attach(tx)
	if t.state == nil || t.records == nil || t.blocks == nil {
		return nil, fmt.Errorf("%w: the database is not an index", ErrDamaged)
	}
	message, err := unseal(countersKey, t.state.Get(countersKey))
	if err != nil {
		return nil, err
	}
	if err := strict.Decode(message, t.counters.fields); err != nil {
		return nil, fmt.Errorf("%w: counters: %w", ErrDamaged, err)
	}
	return t, nil
}

func (t *table) writeCounters() error {
	value := wire.Append(unsealed(16), t.counters.fields)
	return t.state.Put(countersKey, seal(countersKey, value))
}

func (t *table) readMeta() (Meta, error) {
	message, err := unseal(metaKey, t.state.Get(metaKey))
	if err != nil {
		return Meta{}, err
	}
	m, err := decodeMeta(message)
	if err != nil && !errors.Is(err, errNewer) {
		err = fmt.Errorf("%w: meta: %w", ErrDamaged, err)
	}
	return m, err
}

// writeMeta writes m, and raises its format to the one that the index now has.
func (t *table) writeMeta(m *Meta) error {
	if m.Format = max(m.Format, format, t.format); t.bundles != nil {
		m.Format = max(m.Format, bundleFormat)
	}
	return t.state.Put(metaKey, seal(metaKey, appendMeta(unsealed(256), *m)))
}

func makeKey(dir uint64, name string) []byte {
	k := make([]byte, 0, 8+len(name))
	return append(binary.BigEndian.AppendUint64(k, dir), name...)
}

// get returns the message stored under key in the records and the place it holds; nil if there is none.
func (t *table) get(key []byte) ([]byte, storageInfo, error) {
	value := t.records.Get(key)
	if value == nil {
		return nil, storageInfo{}, nil
	}
	message, err := unseal(key, value)
	if err != nil {
		return nil, storageInfo{}, err
	}
	p, err := decodeStorageInfo(message)
	if err != nil {
		return nil, storageInfo{}, fmt.Errorf("%w: record of key %q: %w", ErrDamaged, key, err)
	}
	return message, p, nil
}

// find returns the key of path, nil if the directory that holds it has no ID.
func (t *table) find(path string) ([]byte, error) {
	dir, name := merkle.SplitPath(path)
	id, err := t.dirID(dir)
	if id == 0 || err != nil {
		return nil, err
	}
	return makeKey(id, name), nil
}

// dirID returns the ID of the directory at path, 0 if it has none.
func (t *table) dirID(path string) (uint64, error) {
	if path == "" {
		return rootID, nil
	}
	if id := t.dirs[path]; id != 0 {
		return id, nil
	}
	key, err := t.find(path)
	if key == nil || err != nil {
		return 0, err
	}
	_, p, err := t.get(key)
	if p.dir != 0 {
		t.dirs[path] = p.dir
	}
	return p.dir, err
}

// hasChildren reports whether something is recorded in the directory with the given ID.
func (t *table) hasChildren(dir uint64) bool {
	prefix := makeKey(dir, "")
	key, _ := t.records.Cursor().Seek(prefix)
	return bytes.HasPrefix(key, prefix) || t.hasBundled(dir)
}
