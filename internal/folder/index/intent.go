package index

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"resonate/merkle"
	"resonate/pkg/encoding/wire"
)

// An Intent describes a swap that is about to happen. With Known or Meta set, it instead holds state that is about to
// be announced to peers, ahead of the index. Package internal/engine/state/intent has the kinds of intents.
type Intent struct {
	Path      string           // where the swap happens
	Entry     *merkle.Entry    // the incoming version
	Old       merkle.Hash      // content hash of the file that is replaced; zero if there is none
	Disk      Disk             // of the temporary file before the swap
	Hint      int64            // a directory's mtime, nanoseconds since 1970
	Blocks    merkle.BlockList // of the incoming file; omitted above 65,536 blocks (about 8 GiB)
	Temp      string           // relative path of the temporary file, which holds the displaced content after an exchange
	Kept      string           // where in the history the displaced file goes; empty if it is not archived
	From      string           // for a move, the source path; Disk then describes the moved file
	Batch     bool             // applied with others, or alone after a crash; another intent marks when it starts
	Published bool             // a local change that was announced; Disk is of the file at Path, or formerly at From
	Note      *merkle.Entry    // of a move that follows a note, which says how the entries are derived

	// Known is the record that the index should have for the path. With it, only Path, Blocks, KeepBlocks and More are
	// set, and Disk and Temp if the file that Disk describes is about to be evicted.
	Known      *Record
	KeepBlocks bool  // as in a Change
	More       bool  // written together with the next intent, and valid only if that is complete too
	Meta       *Meta // the folder's meta record; Path is empty

	// Bundle replaces one intent for each of its files, which are in the directory at Path. If Temp is set, they are
	// about to be moved from that directory; otherwise they count as Known. Only More may be set besides. Readers of
	// the log get the individual intents.
	Bundle *Bundle
}

// Limits of one intent.
const (
	maxIntent       = 4 << 20  // bytes of the message
	maxIntentBlocks = 64 << 10 // blocks; 2.25 MiB
)

// intentHeaderSize is the size of a log record's header: the message's length and CRC32C, 4 bytes each, little-endian.
const intentHeaderSize = 8

// fields encodes or decodes the fields of an intent. Their numbers are part of the format.
func (i *Intent) fields(c *wire.Codec) {
	wire.String(c, 1, &i.Path)
	merkle.EntryField(c, 2, &i.Entry)
	wire.Array(c, 3, i.Old[:])
	wire.Message(c, 4, i.Disk.fields)
	wire.Fixed(c, 5, &i.Hint)
	merkle.BlocksField(c, 6, &i.Blocks)
	wire.String(c, 7, &i.Temp)
	wire.String(c, 8, &i.Kept)
	wire.String(c, 9, &i.From)
	wire.Bool(c, 10, &i.Batch)
	wire.Bool(c, 11, &i.Published)
	wire.Optional(c, 12, &i.Known, (*Record).fieldsAlone)
	wire.Bool(c, 13, &i.KeepBlocks)
	wire.Bool(c, 14, &i.More)
	if c.Writing() && i.Meta != nil {
		m := *i.Meta
		m.Format = format
		wire.Message(c, 15, m.fields)
	} else if b, read := c.Read(15); read {
		m, err := decodeMeta(b) // checks the format first
		i.Meta = &m
		c.Fail(err)
	}
	wire.Optional(c, 16, &i.Bundle, (*Bundle).fields)
	merkle.EntryField(c, 17, &i.Note)
}

// appendUnbundled appends i to list, expanding a bundle into one intent per file.
func appendUnbundled(list []Intent, i Intent) []Intent {
	if i.Bundle == nil {
		return append(list, i)
	}
	for n, f := range i.Bundle.Files {
		one := Intent{Path: merkle.Join(i.Path, f.Name), Blocks: i.Bundle.Blocks(n), More: i.More}
		if rec := i.Bundle.record(n); i.Temp == "" {
			one.Known = rec
		} else {
			one.Entry, one.Disk, one.Temp = rec.Entry, rec.Disk, merkle.Join(i.Temp, f.Name)
		}
		list = append(list, one)
	}
	return list
}

func appendIntent(b []byte, i Intent) []byte { return wire.Append(b, i.fields) }

// decodeIntent reads what appendIntent wrote. It keeps no reference to b, and drops unknown fields.
func decodeIntent(b []byte) (i Intent, err error) {
	err = strict.Decode(b, i.fields)
	if err == nil && i.Path == "" && i.Meta == nil {
		err = fmt.Errorf("intent without path: %w", merkle.ErrFormat)
	}
	if err == nil && i.Bundle != nil {
		err = i.Bundle.check()
	}
	return i, err
}

// frameIntent appends the log record of i.
func frameIntent(b []byte, i Intent) ([]byte, error) {
	if len(i.Blocks) > maxIntentBlocks {
		i.Blocks = nil
	}
	if i.Bundle != nil {
		if i.Bundle.loose {
			return b, errors.New("a loose bundle cannot be logged")
		}
		var err error
		if i.Bundle, err = i.Bundle.Load(); err != nil {
			return b, err
		}
	}
	start := len(b)
	out := appendIntent(append(b, make([]byte, intentHeaderSize)...), i)
	message := out[start+intentHeaderSize:]
	if len(message) > maxIntent {
		return b[:start], fmt.Errorf("intent of %d bytes, at most %d allowed", len(message), maxIntent)
	}
	var err error
	if i.Meta != nil {
		err = i.Meta.check()
	} else if i.Known == nil && i.Bundle == nil { // skip the check for these: they are many, and the index validates them
		_, err = decodeIntent(message)
	}
	if err != nil { // it would be unreadable after a crash
		return b[:start], err
	}
	binary.LittleEndian.PutUint32(out[start:], uint32(len(message)))
	binary.LittleEndian.PutUint32(out[start+4:], crc32.Checksum(message, castagnoli))
	return out, nil
}

// readIntents reads log records up to the first torn one, which is truncated or has a wrong checksum. The rest is
// ignored, because the start of the next record is unknown. A complete record that cannot be decoded is skipped. r
// holds size bytes, and no more is allocated for a record, whatever its header says.
func readIntents(r io.Reader, size int64) []Intent {
	var intents []Intent
	in := bufio.NewReader(r)
	for size >= intentHeaderSize {
		var head [intentHeaderSize]byte
		if _, err := io.ReadFull(in, head[:]); err != nil {
			break
		}
		size -= intentHeaderSize
		n := int64(binary.LittleEndian.Uint32(head[:]))
		if n == 0 || n > min(size, maxIntent) { // 0: zeroed blocks, as left by a power loss
			break
		}
		message := make([]byte, n)
		if _, err := io.ReadFull(in, message); err != nil {
			break
		}
		size -= n
		if crc32.Checksum(message, castagnoli) != binary.LittleEndian.Uint32(head[4:]) {
			break
		}
		if i, err := decodeIntent(message); err == nil {
			intents = appendUnbundled(intents, i)
		}
	}
	for len(intents) > 0 && intents[len(intents)-1].More { // the process was killed while writing this group
		intents = intents[:len(intents)-1]
	}
	return intents
}
