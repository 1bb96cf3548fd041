package fusefs

import (
	"encoding/binary"
	"hash/crc32"
	"maps"
	"path/filepath"
	"testing"
)

var (
	onDisk = shownAttrs{Number: 1, Size: 2, Blocks: 3, MTime: 4, CTime: 5, Mode: 0o644}
	toShow = shownAttrs{Number: 11, Size: 12, Blocks: 13, MTime: 14, CTime: 15, Mode: 0o644}
)

func TestShownTableRevealsRealChanges(t *testing.T) {
	var table shownTable
	table.Put(7, onDisk, toShow)
	for _, row := range []struct {
		name       string
		key        uint64
		real, want shownAttrs
		edited     bool
	}{
		{"unchanged", 7, onDisk, toShow, false},
		{"another file", 8, onDisk, onDisk, false},
		{"renamed", 7, shownAttrs{1, 2, 3, 4, 6, 0o644}, shownAttrs{11, 12, 13, 14, 6, 0o644}, false},
		{"chmod within a tick", 7, shownAttrs{1, 2, 3, 4, 5, 0o600}, shownAttrs{11, 12, 13, 14, 5, 0o600}, false},
		{"written", 7, shownAttrs{1, 2, 3, 6, 6, 0o644}, shownAttrs{11, 2, 3, 6, 6, 0o644}, true},
		{"truncated", 7, shownAttrs{1, 0, 0, 4, 5, 0o644}, shownAttrs{11, 0, 0, 4, 5, 0o644}, true},
	} {
		if got, edited := table.get(row.key, row.real); got != row.want || edited != row.edited {
			t.Errorf("%s: got %v, %v; want %v, %v", row.name, got, edited, row.want, row.edited)
		}
	}
}

func TestTableKeepsWhatIsUsed(t *testing.T) {
	var table shownTable
	for key := range uint64(2*shownGeneration + 10) {
		table.put(key, shownEntry{Number: 11})
		if key%1000 != 0 {
			continue
		}
		if got, _ := table.get(0, onDisk); got.Number != 11 {
			t.Fatalf("an entry in use is gone after %d others", key)
		}
	}
	if got, _ := table.get(1, onDisk); got != onDisk {
		t.Errorf("the oldest entry is still there: %v", got)
	}
}

func TestShownTableSurvivesSaveAndLoad(t *testing.T) {
	var saved, loaded shownTable
	path := filepath.Join(t.TempDir(), "inodes")
	loaded.load(path)
	saved.Put(7, onDisk, toShow)
	if err := saved.save(path); err != nil {
		t.Fatal(err)
	}
	loaded.load(path)
	if got, _ := loaded.get(7, onDisk); got != toShow {
		t.Errorf("got %v, want %v", got, toShow)
	}
	for i := range saved.encode() {
		var table shownTable
		data := saved.encode()
		table.decode(data[:i])
		data[i]++
		if table.decode(data); len(table.young) > 0 {
			t.Errorf("a file that is damaged at byte %d was loaded", i)
		}
	}
}

func FuzzDecode(f *testing.F) {
	var table shownTable
	table.Put(7, onDisk, toShow)
	data := table.encode()
	f.Add(data[:len(data)-crc32.Size])
	f.Fuzz(func(t *testing.T, data []byte) {
		var first, second shownTable
		first.decode(data)
		first.decode(binary.LittleEndian.AppendUint32(data[:len(data):len(data)], crc32.ChecksumIEEE(data)))
		if second.decode(first.encode()); !maps.Equal(first.young, second.young) {
			t.Errorf("got %v after saving %v", second.young, first.young)
		}
	})
}
