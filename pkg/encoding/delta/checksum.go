package delta

import "hash/crc32"

// The checksum of a piece is its CRC-32C, which processors compute at the speed of memory. It is part of the format.
var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func checksum(data []byte) uint32 { return crc32.Checksum(data, castagnoli) }

// A roller moves the checksum of a window of one length on by a byte. For each value of the byte that leaves, it has
// what that byte contributes to the checksum when it stands before the window.
type roller [256]uint32

// newRoller returns the roller for windows as long as this one, whose bytes do not matter.
func newRoller(window []byte) *roller {
	r, without := new(roller), checksum(window)
	with := func(b byte) uint32 { return crc32.Update(checksum([]byte{b}), castagnoli, window) }
	r[0] = with(0) ^ without
	for bit := 1; bit < len(r); bit *= 2 { // a CRC is linear in each bit
		change := with(byte(bit)) ^ without ^ r[0]
		for lower := range bit {
			r[bit+lower] = r[lower] ^ change
		}
	}
	return r
}

func (r *roller) roll(sum uint32, leaves, enters byte) uint32 {
	return ^(castagnoli[byte(^sum)^enters] ^ ^sum>>8) ^ r[leaves]
}
