package history

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"resonate/internal/engine/peers/joining"
	"resonate/merkle"
	"resonate/pkg/encoding/wire"
	"resonate/pkg/fs/safefs"
)

// A history stream is opened as a block stream, and recognised by its first byte: see IsStream. The asker sends a
// request and reads the answer, which ends with a message that has end or failure. docs/formats.md has the bytes.

const (
	maxMessage = 1 << 20 // bytes; so the first byte of a length is 0
	maxXattrs  = 4096
	maxOnly    = 1 << 14 // paths in a request
	maxLast    = 1 << 30
	maxText    = 1 << 10 // bytes of a failure, or an owner
	chunk      = 128 << 10
)

var format = wire.Format{Err: merkle.ErrFormat, Once: true}

// A message is a request, or a part of an answer.
type message struct {
	get uint64 // request: the number of a version in the last list, from 1; 0: list path

	// Of a list request.
	only   []string // the paths at or below path that are wanted
	last   uint32   // only so many paths are wanted: those whose versions came last
	absent bool     // with last: not the files that are in the folder

	// Of a joining node's question. get is then the number of its messages that are left, including this one.
	files    []joining.File
	passOn   bool   // the member is to ask its own peers too
	verdicts []byte // with the end of the last answer: one for each file of the question

	path  string // of a list request, or of a listed version
	time  int64  // when a listed version was displaced, in microseconds since 1970; with end: see window.cut
	attrs merkle.Attributes

	data  []byte // the next bytes of a content; decoded, they are valid until the next message is read
	zeros int64  // or this many zero bytes

	end     bool
	older   bool // with the end of a list: the history has versions from before the asker came
	failure string
}

func (m *message) fields(c *wire.Codec) {
	wire.Uint(c, 1, &m.get)
	wire.String(c, 2, &m.path)
	wire.Fixed(c, 3, &m.time)
	wire.Uint(c, 4, &m.attrs.Kind)
	wire.Uint(c, 5, &m.attrs.Mode)
	wire.Uint(c, 6, &m.attrs.Size)
	wire.Fixed(c, 7, &m.attrs.MTime)
	wire.String(c, 8, &m.attrs.Target)
	wire.String(c, 9, &m.attrs.Owner)
	wire.List(c, 10, &m.attrs.Xattrs, maxXattrs, func(x *merkle.Xattr, c *wire.Codec) {
		wire.String(c, 1, &x.Name)
		wire.Bytes(c, 2, &x.Value)
	})
	wire.Alias(c, 11, &m.data)
	wire.Uint(c, 12, &m.zeros)
	wire.Bool(c, 13, &m.end)
	wire.String(c, 14, &m.failure)
	wire.Strings(c, 15, &m.only, maxOnly)
	wire.Uint(c, 16, &m.last)
	wire.Bool(c, 17, &m.absent)
	wire.Bool(c, 18, &m.older)
	wire.List(c, 19, &m.files, maxOnly, func(f *joining.File, c *wire.Codec) {
		wire.String(c, 1, &f.Path)
		wire.Uint(c, 2, &f.Kind)
		wire.Array(c, 3, f.Content[:])
		wire.Fixed(c, 4, &f.MTime)
	})
	wire.Bytes(c, 20, &m.verdicts)
	wire.Bool(c, 21, &m.passOn)
}

func decode(b []byte) (m message, err error) {
	if err := format.Decode(b, m.fields); err != nil {
		return m, err
	}
	if m.attrs.Size < 0 || m.zeros < 0 || m.zeros > chunk || m.last > maxLast || m.attrs.Mode > 0o7777 || len(m.path) > safefs.MaxPath ||
		len(m.attrs.Target) > merkle.MaxTarget || max(len(m.failure), len(m.attrs.Owner)) > maxText {
		return m, fmt.Errorf("history message with a field out of range: %w", merkle.ErrFormat)
	}
	return m, nil
}

// A conn is one end of a history stream.
type conn struct {
	r       io.Reader
	w       *bufio.Writer
	in, out []byte
}

func newConn(r io.Reader, w io.Writer) *conn {
	return &conn{r: bufio.NewReader(r), w: bufio.NewWriter(w)}
}

// write queues a message.
func (c *conn) write(m message) error {
	c.out = wire.Append(append(c.out[:0], 0, 0, 0, 0), m.fields)
	binary.BigEndian.PutUint32(c.out, uint32(len(c.out)-4))
	_, err := c.w.Write(c.out)
	return err
}

// send writes a message, and all that is queued.
func (c *conn) send(m message) error {
	if err := c.write(m); err != nil {
		return err
	}
	return c.w.Flush()
}

func (c *conn) read() (message, error) {
	var head [4]byte
	if _, err := io.ReadFull(c.r, head[:]); err != nil {
		return message{}, err
	}
	size := binary.BigEndian.Uint32(head[:])
	if size > maxMessage {
		return message{}, fmt.Errorf("history message of %d bytes: %w", size, merkle.ErrFormat)
	}
	c.in = slices.Grow(c.in[:0], int(size))[:size]
	if _, err := io.ReadFull(c.r, c.in); err != nil {
		return message{}, errors.Join(io.ErrUnexpectedEOF, err)
	}
	return decode(c.in)
}

// IsStream waits for the first byte of a block stream, and reports whether the peer uses it as a history stream. No
// frame of the block protocol begins with 0.
func IsStream(r *bufio.Reader) bool {
	first, err := r.Peek(1)
	return err == nil && first[0] == 0
}
