package syncproto

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"slices"

	"resonate/wire"
)

// streamBuffer is the size of read and write buffers, in bytes: two SSH packets.
const streamBuffer = 64 << 10

type frameReader struct {
	r   *bufio.Reader
	buf []byte

	inflater *inflater // nil: the stream has no context
	unpacked []byte    // the frames of the last packed message that are not read yet
}

func newFrameReader(r io.Reader) *frameReader {
	return &frameReader{r: bufio.NewReaderSize(r, streamBuffer)}
}

// next returns the next frame without its length. It is valid until the next call. At the end of the stream between
// two frames the error is io.EOF.
func (r *frameReader) next(limit int) ([]byte, error) {
	size, err := r.length()
	switch {
	case err == io.EOF:
		return nil, err
	case err != nil:
		return nil, fmt.Errorf("read length of frame: %w", err)
	case size > uint64(limit):
		return nil, &TooLong{r.peekKind(), size, uint64(limit)}
	}
	if cap(r.buf) > maxBlockFrame {
		r.buf = nil // do not retain an unusually large buffer
	}
	if r.buf, err = fill(r.buf, r.r, int(size)); err != nil {
		return nil, fmt.Errorf("read frame of %d bytes: %w", size, err)
	}
	return r.buf, nil
}

// length reads a uvarint.
func (r *frameReader) length() (size uint64, err error) {
	for shift := 0; shift < 64; shift += 7 {
		c, err := r.r.ReadByte()
		if err == io.EOF && shift > 0 {
			err = io.ErrUnexpectedEOF
		}
		if err != nil {
			return 0, err
		}
		size |= uint64(c&0x7f) << shift
		if c < 0x80 {
			return size, nil
		}
	}
	return 0, malformed("unterminated uvarint")
}

// fill reads size bytes into buf. The buffer at most doubles per step, so it grows only as data really arrives.
func fill(buf []byte, r io.Reader, size int) ([]byte, error) {
	buf = buf[:0]
	for len(buf) < size {
		have := len(buf)
		n := min(size-have, max(streamBuffer, have, cap(buf)-have))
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

// peekKind returns the kind of the next frame, or 0 if it is not buffered yet.
func (r *frameReader) peekKind() Kind {
	b, _ := r.r.Peek(min(r.r.Buffered(), binary.MaxVarintLen32))
	return Kind(wire.FirstNumber(b))
}
