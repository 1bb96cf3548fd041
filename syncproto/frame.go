package syncproto

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"

	"resonate/pkg/encoding/wire"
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
	if cap(r.buf) > streamBuffer {
		releaseBuffer(r.buf)
		r.buf = nil
	}
	size, err := format.ReadLength(r.r, binary.MaxVarintLen64)
	switch {
	case err == io.EOF:
		return nil, err
	case err != nil:
		return nil, fmt.Errorf("read length of frame: %w", err)
	case size > uint64(limit):
		return nil, &TooLong{r.peekKind(), size, uint64(limit)}
	}
	if size > streamBuffer {
		r.buf = takeBuffer()
	}
	if r.buf, err = wire.Fill(r.buf, r.r, int(size), streamBuffer); err != nil {
		return nil, fmt.Errorf("read frame of %d bytes: %w", size, err)
	}
	return r.buf, nil
}

// peekKind returns the kind of the next frame, or 0 if it is not buffered yet.
func (r *frameReader) peekKind() Kind {
	b, _ := r.r.Peek(min(r.r.Buffered(), binary.MaxVarintLen32))
	return Kind(wire.FirstNumber(b))
}
