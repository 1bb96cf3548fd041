package wire

import (
	"fmt"
	"io"
	"slices"
)

// ReadLength reads the varint that precedes a message in a stream, and refuses one of more than most bytes. The
// error is io.EOF if the stream ends before the first byte.
func (f *Format) ReadLength(r io.ByteReader, most int) (size uint64, err error) {
	for i := range most {
		c, err := r.ReadByte()
		if err == io.EOF && i > 0 {
			err = io.ErrUnexpectedEOF
		}
		if err != nil {
			return 0, err
		}
		size |= uint64(c&0x7f) << (7 * i)
		if c < 0x80 {
			return size, nil
		}
	}
	return 0, fmt.Errorf("unterminated length: %w", f.Err)
}

// Fill reads size bytes into buf. The buffer grows by step bytes or doubles, so it grows only as data really arrives.
func Fill(buf []byte, r io.Reader, size, step int) ([]byte, error) {
	buf = buf[:0]
	for len(buf) < size {
		have := len(buf)
		n := min(size-have, max(step, have, cap(buf)-have))
		buf = slices.Grow(buf, n)[:have+n]
		if _, err := io.ReadFull(r, buf[have:]); err != nil {
			if err == io.EOF {
				err = io.ErrUnexpectedEOF
			}
			return nil, err
		}
	}
	return buf, nil
}
