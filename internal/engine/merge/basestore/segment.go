package basestore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"

	"github.com/klauspost/compress/zstd"
	"github.com/minio/minlz"

	"resonate/merkle"
	"resonate/pkg/fs/durable"
)

// A segment file is the magic string followed by records. Each record is a header and the compressed text.
const (
	magic      = "resonate bases 1\n"
	headerSize = 4 + 4 + merkle.HashSize
	maxPacked  = MaxText + MaxText/8 + 64 // worst case, for an incompressible text
	namePrefix = "texts."
)

type header struct {
	packed uint32 // compressed size
	size   uint32 // uncompressed size
	hash   merkle.Hash
	offset int64 // of the header in its file
}

func (h header) put(b []byte) {
	binary.BigEndian.PutUint32(b, h.packed)
	binary.BigEndian.PutUint32(b[4:], h.size)
	copy(b[8:headerSize], h.hash[:])
}

// parseHeader decodes a header. ok is false if its sizes are out of range.
func parseHeader(b []byte) (h header, ok bool) {
	h = header{packed: binary.BigEndian.Uint32(b), size: binary.BigEndian.Uint32(b[4:]), hash: merkle.Hash(b[8:headerSize])}
	return h, h.size <= MaxText && h.packed <= maxPacked
}

func segmentPath(dir string, number uint32) string {
	return filepath.Join(dir, namePrefix+strconv.FormatUint(uint64(number), 10))
}

// readAhead is how many bytes scan reads at a header. That costs about as much as the system call, and has the next
// headers if the texts are short. Long texts are skipped.
const readAhead = 8 << 10

// scan calls each for every record header in a segment, and returns the offset at which the valid records end. It stops
// at the first invalid record, since a crash may have truncated the last one. A file without the magic string is empty.
func scan(name string, each func(header)) (size int64, err error) {
	f, err := durable.OpenFile(name, os.O_RDONLY, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	begin := make([]byte, len(magic))
	if _, err := f.ReadAt(begin, 0); err != nil || string(begin) != magic {
		return 0, nil
	}
	size = int64(len(magic))
	buf, ahead := make([]byte, readAhead), []byte(nil) // ahead is what was read from size on
	for {
		if len(ahead) < headerSize {
			n, _ := f.ReadAt(buf, size)
			if ahead = buf[:n]; n < headerSize {
				return size, nil
			}
		}
		h, ok := parseHeader(ahead)
		end := size + headerSize + int64(h.packed)
		if !ok || end > info.Size() || end > 1<<32-1 {
			return size, nil
		}
		h.offset = size
		each(h)
		size, ahead = end, ahead[min(end-size, int64(len(ahead))):]
	}
}

// readAt reads the text at offset and verifies that it has the hash want.
func readAt(f *os.File, offset int64, want merkle.Hash) ([]byte, error) {
	var b [headerSize]byte
	if _, err := f.ReadAt(b[:], offset); err != nil {
		return nil, damaged(err)
	}
	h, ok := parseHeader(b[:])
	if !ok || h.hash != want {
		return nil, damaged(errors.New("a different text is stored there"))
	}
	packed := make([]byte, h.packed)
	if _, err := f.ReadAt(packed, offset+headerSize); err != nil {
		return nil, damaged(err)
	}
	text, err := unpack(packed, int(h.size))
	if err != nil {
		return nil, damaged(err)
	}
	if got, err := hashOf(text); err != nil || got != want || len(text) != int(h.size) {
		return nil, damaged(errors.New("its hash does not match"))
	}
	return text, nil
}

func damaged(cause error) error {
	return fmt.Errorf("damaged, and treated as missing: %w: %w", cause, ErrAbsent)
}

// zstdMagic begins the texts that releases up to 0.8 have stored. A MinLZ block begins with a zero byte.
const zstdMagic = "\x28\xb5\x2f\xfd"

// unpack decodes a text. It allocates at most size bytes for it.
func unpack(packed []byte, size int) ([]byte, error) {
	if !bytes.HasPrefix(packed, []byte(zstdMagic)) {
		if n, err := minlz.DecodedLen(packed); err != nil || n != size {
			return nil, minlz.ErrCorrupt
		}
		return minlz.Decode(make([]byte, size), packed)
	}
	dec, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true),
		zstd.WithDecoderMaxMemory(MaxText), zstd.WithDecodeAllCapLimit(true))
	if err != nil {
		return nil, err
	}
	defer dec.Close()
	return dec.DecodeAll(packed, make([]byte, 0, size))
}
