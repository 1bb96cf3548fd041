package quorum

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"resonate/pkg/encoding/wire"
)

// This file has the framing and the encodings that the messages of message.go and the stored files share.

// errFormat is wrapped by every error about malformed bytes from a peer or from disk.
var errFormat = errors.New("malformed")

func malformed(what string, args ...any) error {
	return fmt.Errorf("%w: "+what, append([]any{errFormat}, args...)...)
}

// format is the wire format of this package's messages. The field numbers in the fields methods are part of it.
var format = wire.Format{Err: errFormat, Lenient: true}

// reasonField defines a human-readable text field, which both sides truncate to maxReason bytes.
func reasonField(c *wire.Codec, n wire.Number, reason *string) {
	if b, read := c.Read(n); read {
		*reason = string(b[:min(len(b), maxReason)])
	} else if c.Writing() {
		cut := clip(*reason, maxReason)
		wire.String(c, n, &cut)
	}
}

// writeFrame writes a length-prefixed message with a single Write.
func writeFrame(w io.Writer, message []byte) error {
	frame := binary.AppendUvarint(make([]byte, 0, len(message)+5), uint64(len(message)))
	_, err := w.Write(append(frame, message...))
	return err
}

// growth is the minimum step by which a frame's buffer grows, in bytes.
const growth = 16 << 10

// readFrame reads a message of at most limit bytes. Its buffer grows with the data that has arrived, at most doubling
// each time. The error is io.EOF if the stream ends before the first byte.
func readFrame(r *bufio.Reader, limit int) ([]byte, error) {
	size, err := format.ReadLength(r, binary.MaxVarintLen32)
	if err != nil {
		return nil, err
	}
	if size > uint64(limit) {
		return nil, malformed("a message of %d bytes, the limit is %d", size, limit)
	}
	return wire.Fill(nil, r, int(size), growth)
}
