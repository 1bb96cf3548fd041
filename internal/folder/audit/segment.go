package audit

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strconv"
)

// The log is split into segments: files named audit.1, audit.2 and so on. Only the newest is written to, and the oldest
// are dropped whole. A segment is a head followed by one frame per record: the length of the message in 4 bytes, the
// message, and its hash. The head links to the previous record, so that the rest can be verified after a drop.

const (
	segmentName = "audit."
	magic       = "resonate audit 1\n"
	headSize    = len(magic) + 8 + len(Hash{})
	frameSize   = 4 + len(Hash{}) // overhead per message
)

// A head begins a segment.
type head struct {
	first  uint64 // number of the first record in it; the first of all is 1
	before Hash   // hash of the record before that, or zero if there is none
}

func (h head) append(b []byte) []byte {
	b = append(b, magic...)
	b = binary.LittleEndian.AppendUint64(b, h.first)
	return append(b, h.before[:]...)
}

// decodeHead reads what append wrote.
func decodeHead(b []byte) (h head, err error) {
	if len(b) != headSize || !bytes.HasPrefix(b, []byte(magic)) {
		return h, errors.New("it has no audit log header")
	}
	b = b[len(magic):]
	h.first = binary.LittleEndian.Uint64(b)
	h.before = Hash(b[8:])
	if h.first == 0 || (h.first == 1) != (h.before == Hash{}) {
		return h, errors.New("its header is invalid")
	}
	return h, nil
}

// appendFrame appends the frame of a message that follows the record with hash before, and returns the new hash.
func appendFrame(b, message []byte, before Hash) ([]byte, Hash) {
	hash := before.next(message)
	b = binary.LittleEndian.AppendUint32(b, uint32(len(message)))
	return append(append(b, message...), hash[:]...), hash
}

func segmentPath(dir string, n uint64) string {
	return filepath.Join(dir, segmentName+strconv.FormatUint(n, 10))
}

// A segmentReader reads one segment, frame by frame.
type segmentReader struct {
	in   *bufio.Reader
	left int64 // bytes not read yet
	buf  []byte
	tail func() bool // reports whether the segment ends in zeros
}

// readSegment starts reading a segment of size bytes, and returns its head.
func readSegment(r io.ReaderAt, size int64) (*segmentReader, head, error) {
	s := &segmentReader{in: bufio.NewReaderSize(io.NewSectionReader(r, 0, size), 64<<10), left: size}
	s.tail = func() bool { return endsInZeros(r, size) }
	if size < int64(headSize) {
		return s, head{}, errTorn
	}
	b := make([]byte, headSize)
	if err := s.read(b); err != nil {
		return s, head{}, err
	}
	h, err := decodeHead(b)
	if err != nil && s.tail() && len(bytes.Trim(b, "\x00")) == 0 {
		err = errTorn
	}
	return s, h, err
}

// endsInZeros reports whether a file ends in more zeros than a hash plausibly would. A power loss leaves zeros in place
// of unwritten data.
func endsInZeros(r io.ReaderAt, size int64) bool {
	b := make([]byte, min(16, size))
	_, err := r.ReadAt(b, size-int64(len(b)))
	return (err == nil || errors.Is(err, io.EOF)) && len(b) == 16 && len(bytes.Trim(b, "\x00")) == 0
}

// errTorn means that a segment ends in an incomplete head or record, as after a crash.
var errTorn = errors.New("the last record is truncated")

// A frame is a record as stored in a segment. Its message is valid until the next frame is read.
type frame struct {
	message []byte
	hash    Hash
	size    int64 // of the whole frame
}

// next returns the next frame. The error is io.EOF after the last, and errTorn if the rest is a partial frame or zeros.
func (s *segmentReader) next() (f frame, err error) {
	if s.left == 0 {
		return f, io.EOF
	}
	var length [4]byte
	if s.left < int64(len(length)) {
		return f, errTorn
	}
	if err := s.read(length[:]); err != nil {
		return f, err
	}
	n := int64(binary.LittleEndian.Uint32(length[:]))
	if n == 0 || n > maxRecord {
		if s.tail() {
			return f, errTorn
		}
		return f, fmt.Errorf("a record of %d bytes", n)
	}
	if n+int64(len(f.hash)) > s.left {
		return f, errTorn
	}
	s.buf = slices.Grow(s.buf[:0], int(n))[:n]
	if err := s.read(s.buf); err != nil {
		return f, err
	}
	if err := s.read(f.hash[:]); err != nil {
		return f, err
	}
	f.message, f.size = s.buf, n+int64(frameSize)
	return f, nil
}

func (s *segmentReader) read(b []byte) error {
	n, err := io.ReadFull(s.in, b)
	s.left -= int64(n)
	return err
}
