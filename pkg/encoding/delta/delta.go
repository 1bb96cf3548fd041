// Package delta sends data as its difference from an older version that only the receiver has, as rsync does.
//
// The receiver cuts the old data into pieces, and sends a signature with a checksum of each. The sender looks for those
// pieces at each offset of the new data, and sends where they are, and the bytes in between.
//
// The checksums are short, and not cryptographic. So the result of Apply may be wrong: the caller must verify it by a
// hash, and otherwise ask for the whole data. docs/formats/wire.md has the formats.
package delta

import (
	"encoding/binary"
	"errors"
	"math"
)

// Limits of the formats, in bytes.
const (
	MaxOld       = 1 << 20
	MaxSignature = 4 << 10

	// MinSize is the size of data below which a signature costs about as much as it can save.
	MinSize = 2 * minPiece
)

const (
	minPiece = 512
	sumSize  = 4 // about 1 in 100 of the largest blocks has a false match, if it shares nothing with the old data
)

// errFormat reports a malformed signature or difference.
var errFormat = errors.New("malformed difference or signature")

// Sign returns the signature of old, which has 1 to MaxOld bytes.
func Sign(old []byte) []byte {
	// Longer pieces make the signature shorter, and each edit dearer.
	piece := max(minPiece, 4*int(math.Sqrt(float64(len(old)))))
	b := make([]byte, 0, 2*binary.MaxVarintLen32+(len(old)/piece+1)*sumSize)
	b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(len(old))), uint64(piece))
	for ; len(old) > 0; old = old[min(piece, len(old)):] {
		b = binary.LittleEndian.AppendUint32(b, checksum(old[:min(piece, len(old))]))
	}
	return b
}

// Apply appends to b the size bytes that a difference makes of old. It appends no more, whatever the difference says.
func Apply(b, old, difference []byte, size int) ([]byte, error) {
	r := reader{rest: difference}
	for left := size; len(r.rest) > 0; {
		literal := r.bytes(r.number(left))
		left -= len(literal)
		length := r.number(min(left, len(old)))
		left -= length
		from := r.number(len(old) - length)
		if r.failed {
			break
		}
		if b = append(append(b, literal...), old[from:from+length]...); left == 0 && len(r.rest) == 0 {
			return b, nil
		}
	}
	return nil, errFormat
}

// A reader decodes a signature or a difference. After an error it returns zeros.
type reader struct {
	rest   []byte
	failed bool
}

// number reads a number that is at most limit.
func (r *reader) number(limit int) int {
	u, n := binary.Uvarint(r.rest)
	if r.failed = r.failed || n <= 0 || u > uint64(limit); r.failed {
		return 0
	}
	r.rest = r.rest[n:]
	return int(u)
}

func (r *reader) bytes(n int) (b []byte) {
	if r.failed = r.failed || n > len(r.rest); !r.failed {
		b, r.rest = r.rest[:n], r.rest[n:]
	}
	return b
}
