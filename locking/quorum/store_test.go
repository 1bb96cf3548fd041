package quorum

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

func TestFirstAndLastEntriesAreCached(t *testing.T) {
	s, err := openStore(filepath.Join(t.TempDir(), "log"), hclog.NewNullLogger(), nil, func() {})
	if err != nil {
		t.Fatal(err)
	}
	wantSecond := func(when, want string, err error) {
		t.Helper()
		var first, second raft.Log
		if err = errors.Join(err, s.read(2, &second), s.read(1, &first)); err != nil || string(first.Data) != "first" || string(second.Data) != want {
			t.Errorf("%s: got %q and %q, %v; want first and %s", when, first.Data, second.Data, err, want)
		}
	}
	store := func(index uint64, data string) error {
		return s.StoreLog(&raft.Log{Index: index, Term: 1, Data: []byte(data)})
	}
	wantSecond("at first", "old", errors.Join(store(1, "first"), store(2, "old")))
	wantSecond("after it was replaced", "new", errors.Join(s.DeleteRange(2, 2), store(2, "new")))
	wantSecond("without the file", "new", s.close())
}
