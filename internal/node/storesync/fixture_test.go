package storesync_test

import (
	"bytes"
	"encoding/hex"
	"os"
	"strings"
	"testing"

	"resonate/internal/store/backend"
	"resonate/internal/store/format"
	"resonate/internal/store/memory"
	"resonate/merkle"
)

// The store in testdata/format1 was written by two machines with the first release that had stores. Every later release
// must open it, so it is never written again. A new format gets another directory.
const (
	fixtureDir    = "testdata/format1"
	fixturePhrase = "1N4B-K6TW-AFGN-DS0M-MC9T-EHCK-ANN0-1E1A-72A3"
)

var fixtureFiles = []string{
	"edited.txt=second version\n",
	"empty=",
	"from the laptop/Grüße.txt=hello\n",
	"long.txt=" + strings.Repeat("a file of several blocks\n", 50_000),
	"moved/here.txt=it was elsewhere\n",
	noise("noise.bin", 1, 5000),
}

func TestTheFixtureOpens(t *testing.T) {
	t.Parallel()
	w, dir := &world{t: t, objects: memory.New()}, backend.NewDirectory(fixtureDir, backend.Meter{})
	var err error
	w.phrase, err = format.ParsePhrase(fixturePhrase)
	w.must(err)
	w.keys, err = format.Unlock(t.Context(), dir, w.phrase)
	w.must(err)
	objects, err := dir.List(t.Context(), "")
	w.must(err)
	for _, o := range objects { // a copy, since the machine writes a head
		data, err := dir.Get(t.Context(), o.Name, format.MaxObject)
		w.must(err)
		w.objects.Set(o.Name, data)
	}

	m := w.join("new")
	m.has(fixtureFiles...)
	m.reports("")
	if report, err := m.Check(t.Context(), func(_, _ int64) {}); err != nil || len(report.Problems) > 0 || report.Heads != 3 {
		t.Errorf("the check gives %+v and %v, want three heads and no problem", report, err)
	}

	// The keys that its machines have kept open it too.
	text, err := os.ReadFile(fixtureDir + ".keys")
	w.must(err)
	encoded, err := hex.DecodeString(strings.TrimSpace(string(text)))
	w.must(err)
	kept, err := format.DecodeKeys(encoded)
	w.must(err)
	if !bytes.Equal(kept.Encode(), w.keys.Encode()) {
		t.Error("the keys that a machine has kept are not those of the store")
	}
}

func TestTheStoreShowsNoNameOrContent(t *testing.T) {
	w := newWorld(t)
	// Random names and contents would pass through compression unchanged.
	random := func(seed byte, size int) string { return noise("", seed, size)[1:] }
	dir, name := hex.EncodeToString([]byte(random(1, 8))), hex.EncodeToString([]byte(random(2, 8)))
	small, large := random(3, 100), random(4, 1<<20)
	m := w.join("a-telling-machine", dir+"/"+name+"="+small, "salaries.ods="+large, "diary.txt=Dear diary, today")

	hash, folder := merkle.HashBlock([]byte(small)), w.keys.Folder
	secrets := []string{
		dir, name, "salaries", "diary.txt", "Dear diary", m.name, small[:16], string(hash[:]), string(folder[:]),
		string(w.keys.Member[:]), w.phrase.Text(), "AGE-SECRET-KEY",
	}
	for at := 0; at < len(large); at += 50_000 {
		secrets = append(secrets, large[at:at+16])
	}
	if size := w.objects.Size(); size < int64(len(large)) {
		t.Fatalf("the store has only %d bytes", size)
	}
	for _, object := range w.objects.Names() {
		visible := object + string(w.objects.Bytes(object))
		for _, secret := range secrets {
			if strings.Contains(visible, secret) {
				t.Errorf("%s shows %q", object, secret)
			}
		}
	}
}
