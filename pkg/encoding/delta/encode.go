package delta

import (
	"encoding/binary"
	"slices"
)

// A signature is the decoded result of Sign.
type signature struct {
	size, piece int
	sums        []uint32 // of the pieces; the last one may be shorter than the others
	filter      [filterBits / 64]uint64
	roller      *roller // nil until a search needs it
}

// filterBits is the size of the filter that rules out most checksums without a search.
const filterBits = 1 << 16

func (s *signature) decode(b []byte) error {
	r := reader{rest: b}
	s.size, s.piece = r.number(MaxOld), r.number(MaxOld)
	if r.failed || len(b) > MaxSignature || s.piece < minPiece || len(r.rest) != (s.size+s.piece-1)/s.piece*sumSize {
		return errFormat
	}
	s.sums = make([]uint32, 0, len(r.rest)/sumSize)
	for encoded := range slices.Chunk(r.rest, sumSize) {
		sum := binary.LittleEndian.Uint32(encoded)
		s.sums = append(s.sums, sum)
		s.filter[sum%filterBits/64] |= 1 << (sum % 64)
	}
	return nil
}

// length returns the size of a piece.
func (s *signature) length(piece int) int { return min(s.piece, s.size-piece*s.piece) }

// begins reports whether there is such a piece, and data begins with it.
func (s *signature) begins(data []byte, piece int) bool {
	return piece < len(s.sums) && s.length(piece) <= len(data) && checksum(data[:s.length(piece)]) == s.sums[piece]
}

// search returns the first piece in data, and its offset there. The piece is -1 if there is none. A short last piece is
// found only at the end of data.
func (s *signature) search(data []byte) (piece, offset int) {
	if whole := s.sums[:s.size/s.piece]; len(whole) > 0 && len(data) >= s.piece {
		sum := checksum(data[:s.piece])
		for at := 0; ; at++ {
			if s.filter[sum%filterBits/64]&(1<<(sum%64)) != 0 {
				if piece := slices.Index(whole, sum); piece >= 0 {
					return piece, at
				}
			}
			if at+s.piece == len(data) {
				break
			}
			if s.roller == nil {
				s.roller = newRoller(data[:s.piece])
			}
			sum = s.roller.roll(sum, data[at], data[at+s.piece])
		}
	}
	if last := len(s.sums) - 1; last >= 0 {
		if at := len(data) - s.length(last); at >= 0 && s.begins(data[at:], last) {
			return last, at
		}
	}
	return -1, 0
}

// Encode appends to b the difference of data from the old data that has the signature. data must not be empty.
func Encode(b, sig, data []byte) ([]byte, error) {
	var s signature
	if err := s.decode(sig); err != nil {
		return nil, err
	}
	for len(data) > 0 {
		first, offset := s.search(data)
		if first < 0 {
			return appendStep(b, data, 0, 0), nil
		}
		length := s.length(first)
		for next := first + 1; s.begins(data[offset+length:], next); next++ {
			length += s.length(next)
		}
		b, data = appendStep(b, data[:offset], length, first*s.piece), data[offset+length:]
	}
	return b, nil
}

// appendStep appends one step of a difference: some new bytes, and then length bytes of the old data.
func appendStep(b, literal []byte, length, from int) []byte {
	b = append(binary.AppendUvarint(b, uint64(len(literal))), literal...)
	return binary.AppendUvarint(binary.AppendUvarint(b, uint64(length)), uint64(from))
}
