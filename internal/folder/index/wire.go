package index

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"resonate/merkle"
	"resonate/pkg/encoding/wire"
)

// strict is the format of all messages of the index.
var strict = wire.Format{Err: merkle.ErrFormat, Once: true}

// flagField encodes or decodes a boolean. The decoder rejects values other than 0 and 1.
func flagField(c *wire.Codec, n wire.Number, v *bool) {
	var value uint64
	if *v {
		value = 1
	}
	if u, read := c.Varint(n, value); u > 1 {
		c.Fail(fmt.Errorf("invalid boolean %d: %w", u, merkle.ErrFormat))
	} else if read {
		*v = u == 1
	}
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// sealSize is the length of the checksum before a value.
const sealSize = 4

// unsealed returns a buffer with room for the checksum. Append the message, then call seal.
func unsealed(size int) []byte { return make([]byte, sealSize, sealSize+size) }

// seal writes the checksum over key and message to the front of value, and returns value.
func seal(key, value []byte) []byte {
	binary.LittleEndian.PutUint32(value, checksum(key, value[sealSize:]))
	return value
}

// unseal returns the message in value; it aliases value.
func unseal(key, value []byte) ([]byte, error) {
	if len(value) < sealSize || binary.LittleEndian.Uint32(value) != checksum(key, value[sealSize:]) {
		return nil, fmt.Errorf("%w: value of key %q has a wrong checksum", ErrDamaged, key[:min(len(key), 300)])
	}
	return value[sealSize:], nil
}

func checksum(key, message []byte) uint32 {
	return crc32.Update(crc32.Checksum(key, castagnoli), castagnoli, message)
}
