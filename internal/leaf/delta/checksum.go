package delta

// The checksum of some bytes is the polynomial that starts at 0, and takes each byte by (sum + byte) * factor, modulo
// 2^64. Its top bits depend on all bytes. It is part of the format.
const (
	factor  = 0x9E3779B97F4A7C15
	factor2 = factor * factor % (1 << 64)
	factor3 = factor2 * factor % (1 << 64)
	factor4 = factor3 * factor % (1 << 64)
)

func checksum(data []byte) (sum uint64) {
	for ; len(data) >= 4; data = data[4:] { // these multiplications need not wait for each other
		sum = (sum+uint64(data[0]))*factor4 + uint64(data[1])*factor3 + uint64(data[2])*factor2 + uint64(data[3])*factor
	}
	for _, b := range data {
		sum = (sum + uint64(b)) * factor
	}
	return sum
}

// shorten returns the part of a checksum that a signature has.
func shorten(sum uint64) uint64 { return sum >> (64 - 8*sumSize) }

// weight returns the factor of the first of n bytes in their checksum.
func weight(n int) uint64 {
	w := uint64(1)
	for square := uint64(factor); n > 0; n, square = n/2, square*square {
		if n%2 == 1 {
			w *= square
		}
	}
	return w
}

// roll returns the checksum of a window that moves on by one byte. firstWeight is the weight for its length.
func roll(sum, firstWeight uint64, leaves, enters byte) uint64 {
	return (sum - uint64(leaves)*firstWeight + uint64(enters)) * factor
}
