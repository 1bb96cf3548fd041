package syncproto

import (
	"bytes"
	"errors"
	"testing"

	"resonate/merkle"
)

// A want without a block hash asks for a whole file, which is verified by the file's hash.
func TestFetchWholeFiles(t *testing.T) {
	src := newMemSource()
	files := [][]byte{[]byte("one block"), randomData(1, merkle.MaxBlock), []byte("old")}
	var wants []Want
	for _, data := range files {
		w := src.add(t, "f", data)[0]
		w.Block = merkle.Block{Size: uint32(len(data))}
		wants = append(wants, w)
	}
	src.files[wants[2].Content] = []byte("new")
	want := []error{nil, nil, ErrWrongHash}
	serving(t, src, func(t *testing.T, f *Fetcher) {
		err := f.Blocks(wants, func(i int, data []byte, err error) error {
			if !errors.Is(err, want[i]) || err == nil && !bytes.Equal(data, files[i]) {
				t.Errorf("file %d: got %d bytes and %v, want %d bytes and %v", i, len(data), err, len(files[i]), want[i])
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	})
}
