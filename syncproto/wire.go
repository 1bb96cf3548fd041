package syncproto

import (
	"encoding/binary"
	"slices"
	"strings"

	"resonate/merkle"
	"resonate/wire"
)

var format = wire.Format{Err: merkle.ErrFormat}

// insertUvarint inserts the length of b[start:] at start, as a uvarint.
func insertUvarint(b []byte, start int) []byte {
	var size [binary.MaxVarintLen64]byte
	n := binary.PutUvarint(size[:], uint64(len(b)-start))
	return slices.Insert(b, start, size[:n]...)
}

func checkPath(path string) error {
	switch {
	case path == "":
		return malformed("empty path")
	case len(path) > MaxPath:
		return malformed("path of %d bytes", len(path))
	case strings.IndexByte(path, 0) >= 0:
		return malformed("path %.200q with a NUL", path)
	}
	return nil
}
