package index

import (
	"bytes"
	"encoding/hex"
	"errors"
	"flag"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"resonate/merkle"
	"resonate/pkg/encoding/wire"
)

var update = flag.Bool("update", false, "rewrite the golden files")

// node returns a NodeID of one repeated byte.
func node(b byte) merkle.NodeID { return merkle.NodeID(bytes.Repeat([]byte{b}, merkle.NodeIDSize)) }

func hash(s string) merkle.Hash { return merkle.HashBlock([]byte(s)) }

// blocks returns a list of n blocks.
func blocks(n int) merkle.BlockList {
	var l merkle.BlockList
	for i := range n {
		l = append(l, merkle.Block{Hash: hash(strings.Repeat("x", i)), Size: uint32(i + 1)})
	}
	return l
}

// entry returns an entry of the given kind at the given stamp.
func entry(kind merkle.Kind, stamp merkle.Stamp) *merkle.Entry {
	e := &merkle.Entry{Kind: kind, Mode: 0o640, MTime: 1_700_000_000_123_456_789}
	switch kind {
	case merkle.File:
		e.Size, e.Content = 3, hash("abc")
		e.Xattrs = []merkle.Xattr{{Name: "user.tag", Value: []byte{0, 1}}}
	case merkle.Symlink:
		e.Target = "../elsewhere"
	}
	e.Version = merkle.Version{Vector: merkle.Vector{{Node: node(1), Stamp: stamp}, {Node: node(2), Stamp: 9}}, Author: node(1), Stamp: stamp}
	return e
}

var fullDisk = Disk{
	Kind: merkle.File, Mode: 0o644, Inode: 1 << 40, Size: 3, MTime: -5, Checked: 1_700_000_000_000_000_001, XattrHash: hash("x"),
}

// dressedDisk has the fields that came later.
func dressedDisk() Disk {
	d := fullDisk
	d.ReadAt, d.Refused, d.Owner = 1_700_000_000_000_000_002, "user.a\x00owner\x00", "0:1000"
	d.CTime = 1_700_000_000_000_000_003
	return d
}

func fullRecord() Record {
	return Record{Entry: entry(merkle.File, 7), Disk: fullDisk, Hint: -12, Suspect: true}
}

func fullMeta() Meta {
	seen := merkle.Vector{{Node: node(1), Stamp: 10}, {Node: node(2), Stamp: 1 << 50}}
	return Meta{
		Node: node(1), Boot: "0c5b7d7c-boot", Clean: true, Reserved: 1 << 51, Seen: seen, Horizon: seen[:1],
		Members: []Known{{node(1), seen}, {node(3), nil}}, Format: format,
	}
}

func fullIntent() Intent {
	return Intent{
		Path: "dir/file \xff", Entry: entry(merkle.File, 7), Old: hash("old"), Disk: fullDisk, Hint: 4, Blocks: blocks(3),
		Temp: ".resonate/tmp/1", Kept: ".resonate/history/1", Batch: true,
	}
}

func TestRecordRoundTrip(t *testing.T) {
	foreign, err := merkle.DecodeEntry(append(entry(merkle.File, 7).Append(nil), 0xfa, 0x01, 1, 'n'))
	if err != nil {
		t.Fatal(err)
	}
	rows := []struct {
		name   string
		record Record
		place  storageInfo
	}{
		{"nothing", Record{}, storageInfo{}},
		{"place alone", Record{}, storageInfo{dir: 7}},
		{"everything", fullRecord(), storageInfo{dir: 1 << 60, block: blocks(1), record: true}},
		{"block list apart", Record{Entry: entry(merkle.File, 1)}, storageInfo{separateBlocks: 3, record: true}},
		{"suspect alone", Record{Suspect: true}, storageInfo{record: true}},
		{"ignored alone", Record{Ignored: true}, storageInfo{record: true}},
		{"with earlier versions", Record{Before: []*merkle.Entry{entry(merkle.File, 3), entry(merkle.File, 5)}}, storageInfo{record: true}},
		{"ignored, and behind", Record{Ignored: true, Behind: true, Disk: fullDisk}, storageInfo{record: true}},
		{"a hold alone", Record{Hold: Hold{Reason: HeldLocked, Reverting: true, Since: 7, Detail: "locked by b"}}, storageInfo{record: true}},
		{"held alone", Record{Held: true}, storageInfo{record: true}},
		{"hint alone", Record{Hint: 1}, storageInfo{record: true}},
		{"disk alone, negative size", Record{Disk: Disk{Size: -1, Mode: 1<<32 - 1, Kind: 255}}, storageInfo{record: true}},
		{"attributes on disk", Record{Disk: dressedDisk()}, storageInfo{record: true}},
		{"fields of a newer resonate in the entry", Record{Entry: foreign}, storageInfo{record: true}},
	}
	for _, row := range rows {
		t.Run(row.name, func(t *testing.T) {
			b := appendRecord(nil, row.record, row.place)
			r, err := decodeRecord(b)
			if err != nil || !reflect.DeepEqual(r, row.record) {
				t.Errorf("decodeRecord = %+v, %v, want %+v", r, err, row.record)
			}
			p, err := decodeStorageInfo(b)
			if err != nil || !reflect.DeepEqual(p, row.place) {
				t.Errorf("decodePlace = %+v, %v, want %+v", p, err, row.place)
			}
		})
	}
}

func TestMetaAndIntentRoundTrip(t *testing.T) {
	for _, want := range []Meta{fullMeta(), {Format: format}} {
		got, err := decodeMeta(appendMeta(nil, want))
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("decodeMeta = %+v, %v, want %+v", got, err, want)
		}
	}
	for _, want := range []Intent{fullIntent(), {Path: "p"}} {
		got, err := decodeIntent(appendIntent(nil, want))
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("decodeIntent = %+v, %v, want %+v", got, err, want)
		}
	}
}

// The numbers of the fields that the tests write by hand, as docs/formats.md has them.
const (
	recordEntry, recordDisk, recordHint, recordPending, recordSuspect, recordBefore = 1, 2, 3, 4, 5, 11
	diskKind, diskMode, diskXattrs                                                  = 1, 2, 7
	metaNode, metaClean                                                             = 2, 4
	intentPath, intentOld                                                           = 1, 3
)

// withPending returns the bytes of fullRecord with a pending entry, as the format allows and the golden file has them.
func withPending(t *testing.T) (b []byte) {
	t.Helper()
	err := strict.Fields(appendRecord(nil, fullRecord(), storageInfo{dir: 300, block: blocks(1)}), func(f wire.Field) error {
		if b = append(b, f.Raw...); f.Number == recordHint {
			b = wire.AppendBytes(b, recordPending, entry(merkle.Tombstone, 8).Append(nil))
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestPendingEntryIsDropped(t *testing.T) {
	var d decoder
	err := d.decode(withPending(t))
	r, p := d.record, d.storage
	want := storageInfo{dir: 300, block: blocks(1), record: true}
	if err != nil || !reflect.DeepEqual(r, fullRecord()) || !reflect.DeepEqual(p, want) {
		t.Errorf("decode = %+v, %+v, %v, want %+v, %+v", r, p, err, fullRecord(), want)
	}
}

// TestMalformed checks that known fields must be well formed, and unknown ones are skipped.
func TestMalformed(t *testing.T) {
	uintField := func(num wire.Number, u uint64) []byte { return wire.AppendUint(nil, num, u) }
	bytesField := func(num wire.Number, s string) []byte { return wire.AppendBytes(nil, num, s) }
	record := func(b []byte) error {
		_, err := decodeRecord(b)
		_, placeErr := decodeStorageInfo(b)
		return errors.Join(err, placeErr)
	}
	meta := func(b []byte) error { _, err := decodeMeta(b); return err }
	intent := func(b []byte) error { _, err := decodeIntent(b); return err }
	rows := []struct {
		name   string
		decode func([]byte) error
		bytes  []byte
		want   error
	}{
		{"record cut off", record, []byte{0x0a, 5, 1}, merkle.ErrFormat},
		{"record with a malformed entry", record, bytesField(recordEntry, "x"), merkle.ErrFormat},
		{"record with an entry of the wrong type", record, uintField(recordEntry, 1), merkle.ErrFormat},
		{"record with a hint of the wrong type", record, uintField(recordHint, 1), merkle.ErrFormat},
		{"record with a repeated field", record, append(uintField(recordDir, 1), uintField(recordDir, 1)...), merkle.ErrFormat},
		{"record with a truth value of 2", record, uintField(recordSuspect, 2), merkle.ErrFormat},
		{"record with two blocks inline", record, wire.AppendBytes(nil, recordBlock, blocks(2).Append(nil)), merkle.ErrFormat},
		{"record with one block apart", record, uintField(recordSeparateBlocks, 1), merkle.ErrFormat},
		{"record with a large kind", record, wire.AppendBytes(nil, recordDisk, uintField(diskKind, 256)), merkle.ErrFormat},
		{"record with a large mode", record, wire.AppendBytes(nil, recordDisk, uintField(diskMode, 1<<32)), merkle.ErrFormat},
		{"record with a short hash", record, wire.AppendBytes(nil, recordDisk, bytesField(diskXattrs, "x")), merkle.ErrFormat},
		{"record with too many earlier versions", record, bytes.Repeat(wire.AppendBytes(nil, recordBefore, entry(merkle.File, 1).Append(nil)), MaxBefore+1), merkle.ErrFormat},
		{"record with an unknown field", record, bytesField(99, "x"), nil},
		{"meta without format", meta, nil, merkle.ErrFormat},
		{"meta of a newer format", meta, uintField(metaFormat, currentFormat+1), errNewer},
		{"meta of a newer format, other fields", meta, append(uintField(metaFormat, currentFormat+1), bytesField(metaClean, "x")...), errNewer},
		{"meta with a short node ID", meta, append(uintField(metaFormat, 1), bytesField(metaNode, "x")...), merkle.ErrFormat},
		{"meta with an empty member", meta, append(uintField(metaFormat, 1), 0x42, 0), merkle.ErrFormat},
		{"meta with an unknown field", meta, append(uintField(metaFormat, 1), bytesField(60, "x")...), nil},
		{"intent without path", intent, uintField(99, 1), merkle.ErrFormat},
		{"intent with a short hash", intent, append(bytesField(intentPath, "p"), bytesField(intentOld, "x")...), merkle.ErrFormat},
		{"intent with an unknown field", intent, append(bytesField(intentPath, "p"), uintField(99, 1)...), nil},
	}
	for _, row := range rows {
		if err := row.decode(row.bytes); !errors.Is(err, row.want) {
			t.Errorf("%s: error %v, want %v", row.name, err, row.want)
		}
	}
}

// TestGolden holds the bytes on disk. Should it fail, the format has changed, and older indexes cannot be read.
func TestGolden(t *testing.T) {
	framed, err := frameIntent(nil, fullIntent())
	if err != nil {
		t.Fatal(err)
	}
	key, disk := makeKey(258, "name"), dressedDisk()
	rows := []struct {
		name string
		got  []byte
	}{
		{"record", seal(key, append(unsealed(0), withPending(t)...))},
		{"disk", wire.Append(nil, disk.fields)},
		{"meta", seal(metaKey, appendMeta(unsealed(0), fullMeta()))},
		{"intent", framed},
		{"key", key},
		{"bundle", wire.Append(nil, bundleOf(7, "a", "b\xff").fields)},
	}
	for _, row := range rows {
		file := filepath.Join("testdata", row.name+".hex")
		got := hex.Dump(row.got)
		if *update {
			if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		want, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if got != string(want) {
			t.Errorf("bytes of a %s:\n%swant (%s):\n%s", row.name, got, file, want)
		}
	}
}

func FuzzDecodeRecord(f *testing.F) {
	f.Add(appendRecord(nil, fullRecord(), storageInfo{dir: 2, block: blocks(1)}))
	f.Add(appendRecord(nil, Record{Entry: entry(merkle.Dir, 3)}, storageInfo{dir: 2}))
	f.Add(appendRecord(nil, Record{}, storageInfo{separateBlocks: 2}))
	f.Add(appendRecord(nil, Record{Disk: dressedDisk()}, storageInfo{}))
	f.Add([]byte{0x0a, 0xff, 0xff, 0xff, 0x7f})
	f.Fuzz(func(t *testing.T, b []byte) {
		r, err := decodeRecord(b)
		p, placeErr := decodeStorageInfo(b)
		if err != nil || placeErr != nil {
			return
		}
		again := appendRecord(nil, r, p)
		r2, err := decodeRecord(again)
		p2, placeErr := decodeStorageInfo(again)
		if err != nil || placeErr != nil || !bytes.Equal(appendRecord(nil, r2, p2), again) {
			t.Fatalf("%+v %+v became %+v %+v, %v, %v", r, p, r2, p2, err, placeErr)
		}
	})
}

func FuzzDecodeMeta(f *testing.F) {
	f.Add(appendMeta(nil, fullMeta()))
	f.Add(appendMeta(nil, Meta{Format: format}))
	f.Add(appendMeta(nil, Meta{Format: currentFormat + 1}))
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := decodeMeta(b)
		if err != nil {
			return
		}
		again, err := decodeMeta(appendMeta(nil, m))
		if err != nil || !reflect.DeepEqual(again, m) {
			t.Fatalf("%+v became %+v, %v", m, again, err)
		}
	})
}
