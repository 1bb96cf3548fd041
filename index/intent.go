package index

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"

	"resonate/merkle"
	"resonate/wire"
)

// An Intent is what a swap is about to do; or, with Known or Meta, what is known by now and peers are about to be told.
type Intent struct {
	Path   string           // where the swap happens
	Entry  *merkle.Entry    // what comes in
	Old    merkle.Hash      // content hash of what stood there; zero: nothing
	Disk   Disk             // of the temporary file before the swap
	Hint   int64            // a directory's mtime, nanoseconds since 1970
	Blocks merkle.BlockList // of what comes in; of a file of more than 65,536 blocks (some 8 GiB) they are left out
	Temp   string           // relative path of the temporary file, which holds the displaced content after an exchange
	Kept   string           // where in the history the displaced file goes; empty: nowhere
	From   string           // of a move: the path from which all of it comes; Disk is then that of what moves
	Batch  bool             // it goes in with others, or after a crash by itself; another intent tells when it is about to
	LetOut bool             // it was made here, and peers were told; Disk is of what stands at the path, or stood at From

	// Known is what the index is to have of the path, and nothing else is set then but Path, Blocks, KeepBlocks and More.
	Known      *Record
	KeepBlocks bool  // as in a Change
	More       bool  // what follows was written with it: it counts only if all of that is there
	Meta       *Meta // what is to be kept about the folder as a whole; without Path

	// Bundle stands for one intent for each of its files, which lie in the directory at Path. With Temp, they are about
	// to come from that directory; without, they are known. Nothing else is set but More. Readers of the log get the
	// intents that it stands for.
	Bundle *Bundle
}

// Bounds of one intent.
const (
	maxIntent       = 4 << 20  // bytes of the message
	maxIntentBlocks = 64 << 10 // blocks; 2.25 MiB
)

// intentHead is the length of what stands before a message: its length and its CRC32C, 4 bytes each, little-endian.
const intentHead = 8

// fields names the fields of an intent. Their numbers are part of the format.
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
	wire.Bool(c, 11, &i.LetOut)
	wire.Optional(c, 12, &i.Known, (*Record).fieldsAlone)
	wire.Bool(c, 13, &i.KeepBlocks)
	wire.Bool(c, 14, &i.More)
	if c.Writing() && i.Meta != nil {
		m := *i.Meta
		m.Format = format
		wire.Message(c, 15, m.fields)
	} else if b, read := c.Read(15); read {
		m, err := decodeMeta(b) // which asks for the format first
		i.Meta = &m
		c.Fail(err)
	}
	wire.Optional(c, 16, &i.Bundle, (*Bundle).fields)
}

// appendUnbundled appends i to list, or the intents that its bundle stands for.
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
	start := len(b)
	out := appendIntent(append(b, make([]byte, intentHead)...), i)
	message := out[start+intentHead:]
	if len(message) > maxIntent {
		return b[:start], fmt.Errorf("intent of %d bytes, at most %d allowed", len(message), maxIntent)
	}
	if i.Known == nil && i.Bundle == nil { // those are many, and what is wrong with one, the index tells
		if _, err := decodeIntent(message); err != nil { // nobody would find it after a crash
			return b[:start], err
		}
	}
	binary.LittleEndian.PutUint32(out[start:], uint32(len(message)))
	binary.LittleEndian.PutUint32(out[start+4:], crc32.Checksum(message, castagnoli))
	return out, nil
}

// readIntents reads log records up to the first that is torn: cut off, or of a wrong checksum. What stands behind it
// has no known beginning, and is ignored. A record that is whole but makes no sense is skipped. r holds size bytes;
// no more than these are allocated for a record, whatever its head says.
func readIntents(r io.Reader, size int64) []Intent {
	var intents []Intent
	in := bufio.NewReader(r)
	for size >= intentHead {
		var head [intentHead]byte
		if _, err := io.ReadFull(in, head[:]); err != nil {
			break
		}
		size -= intentHead
		n := int64(binary.LittleEndian.Uint32(head[:]))
		if n == 0 || n > min(size, maxIntent) { // 0: blocks of zeros, as a loss of power leaves them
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
	for len(intents) > 0 && intents[len(intents)-1].More { // the process was killed while it wrote
		intents = intents[:len(intents)-1]
	}
	return intents
}
