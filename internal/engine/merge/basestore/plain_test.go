package basestore

import (
	"bytes"
	"testing"
)

func TestPutFastCompressesOnlyNearTheLimit(t *testing.T) {
	s := &Store{Dir: t.TempDir(), MaxSize: 3 * MaxText}
	if err := s.Open(); err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	sizes := []int{0, 1, 2000, MaxText / 2, MaxText/2 + 1, MaxText, MaxText - 1}
	for i, size := range sizes {
		data, before := bytes.Repeat([]byte("x"), size), s.size()
		hash, err := hashOf(data)
		if err == nil {
			err = s.PutFast([]Text{{hash, data}})
		}
		if err != nil {
			t.Fatal(err)
		}
		if got, err := s.Get(hash); err != nil || !bytes.Equal(got, data) {
			t.Errorf("%d bytes: got %d back, %v", size, len(got), err)
		}
		if got, want := s.size()-before < int64(size), i == len(sizes)-1; got != want {
			t.Errorf("%d bytes: compressed is %v, want %v", size, got, want)
		}
	}
}
