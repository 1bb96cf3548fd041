// Package walfile writes the write-ahead log of an SQLite database, for tests that cannot run SQLite.
package walfile

import "encoding/binary"

// PageSize is the size of each page.
const PageSize = 512

// FirstPage returns the first page of a database whose header states its number of pages.
func FirstPage(pages int) []byte {
	page := make([]byte, PageSize)
	copy(page, "SQLite format 3\x00")
	binary.BigEndian.PutUint16(page[16:], PageSize)
	binary.BigEndian.PutUint32(page[28:], uint32(pages))
	return page
}

// Append returns log with one more frame, which writes the page with a number from 1. data is padded with zeros. If
// pages is not 0, the frame ends a commit, after which the database has so many. An empty log gets a header.
func Append(log []byte, number int, data []byte, pages int) []byte {
	var sumAt int
	if len(log) == 0 {
		log = words(nil, 0x377f0683, 3007000, PageSize, 0, 0x5a17, 0xbeef)
		log, sumAt = append(log, checksum(make([]byte, 8), log)...), 24
	} else {
		sumAt = len(log) - PageSize - 8
	}
	head, page := words(nil, uint32(number), uint32(pages)), make([]byte, PageSize)
	copy(page, data)
	sum := checksum(checksum(log[sumAt:], head), page)
	for _, part := range [][]byte{head, log[16:24], sum, page} {
		log = append(log, part...)
	}
	return log
}

func words(b []byte, numbers ...uint32) []byte {
	for _, n := range numbers {
		b = binary.BigEndian.AppendUint32(b, n)
	}
	return b
}

// checksum continues the checksum at the start of sum over data.
func checksum(sum, data []byte) []byte {
	a, b := binary.BigEndian.Uint32(sum), binary.BigEndian.Uint32(sum[4:])
	for ; len(data) > 0; data = data[8:] {
		a += binary.BigEndian.Uint32(data) + b
		b += binary.BigEndian.Uint32(data[4:]) + a
	}
	return words(nil, a, b)
}
