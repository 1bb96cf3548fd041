package sim

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// This file imitates SQLite in WAL mode, in the formats of https://sqlite.org/fileformat2.html. A database has two
// tables of one page each, and a row is a word.

const (
	sqlitePage      = 4096
	walHeaderSize   = 32
	frameHeaderSize = 24
	walMagic        = 0x377f0682 // its checksums read little-endian words
	walVersion      = 3007000
)

var (
	sqliteTables = []string{"t0", "t1"} // on the pages from firstTable on
	bigEndian    = binary.BigEndian
)

const firstTable = 2

// newDatabase returns the file of a database without rows.
func newDatabase() []byte {
	const headerSize, version = 100, 3040001
	var schema [][]byte
	for i, name := range sqliteTables {
		schema = append(schema, sqliteRecord("table", name, name, byte(firstTable+i), "CREATE TABLE "+name+"(x)"))
	}
	file := leafPage(headerSize, schema)
	copy(file, "SQLite format 3\x00\x10\x00\x02\x02\x00\x40\x20\x20") // the size of a page, WAL mode, and constants
	// The change counter, the number of pages, the schema's cookie and format, UTF-8, and the last writer.
	for at, value := range map[int]int{24: 1, 28: 1 + len(schema), 40: 1, 44: 4, 56: 1, 92: 1, 96: version} {
		bigEndian.PutUint32(file[at:], uint32(value))
	}
	return append(file, bytes.Repeat(leafPage(0, nil), len(schema))...)
}

// sqliteRecord encodes short strings and bytes.
func sqliteRecord(values ...any) []byte {
	header, body := []byte{byte(1 + len(values))}, []byte(nil)
	for _, value := range values {
		switch v := value.(type) {
		case string:
			header, body = append(header, byte(13+2*len(v))), append(body, v...)
		case byte:
			header, body = append(header, 1), append(body, v)
		}
	}
	return append(header, body...)
}

// leafPage returns the page of a table with fewer than 128 records. Its header begins at an offset.
func leafPage(offset int, records [][]byte) []byte {
	page, end := make([]byte, sqlitePage), sqlitePage
	for i, record := range records {
		end -= 2 + len(record)
		copy(page[end:], append([]byte{byte(len(record)), byte(i + 1)}, record...))
		bigEndian.PutUint16(page[offset+8+2*i:], uint16(end))
	}
	page[offset] = 13
	bigEndian.PutUint16(page[offset+3:], uint16(len(records)))
	bigEndian.PutUint16(page[offset+5:], uint16(end))
	return page
}

// A databaseImage is a database file with the valid frames of its log.
type databaseImage struct {
	file   []byte
	header []byte            // of the log; nil if that has no frame
	frames int               // each is one commit
	sum    [2]uint32         // of the log up to its last frame
	newer  map[uint32][]byte // the last frame of each page
}

// recoverDatabase reads a log as far as its salts and checksums are right.
func recoverDatabase(file, log []byte) *databaseImage {
	d := &databaseImage{file: file, newer: map[uint32][]byte{}}
	if len(log) < walHeaderSize {
		return d
	}
	header := log[:walHeaderSize]
	d.sum = walChecksum([2]uint32{}, header[:24])
	for frame := range slices.Chunk(log[walHeaderSize:], frameHeaderSize+sqlitePage) {
		if len(frame) < frameHeaderSize+sqlitePage {
			break
		}
		number, page := bigEndian.Uint32(frame), frame[frameHeaderSize:]
		want, sum := d.frame(header, number, page)
		if !bytes.Equal(frame, want) {
			break
		}
		d.header, d.frames, d.sum, d.newer[number] = header, d.frames+1, sum, page
	}
	return d
}

func walChecksum(sum [2]uint32, data []byte) [2]uint32 {
	for pair := range slices.Chunk(data, 8) {
		sum[0] += binary.LittleEndian.Uint32(pair) + sum[1]
		sum[1] += binary.LittleEndian.Uint32(pair[4:]) + sum[0]
	}
	return sum
}

func appendWords(b []byte, words ...uint32) []byte {
	for _, word := range words {
		b = bigEndian.AppendUint32(b, word)
	}
	return b
}

// frame returns the next frame of the log with that header, and its checksum.
func (d *databaseImage) frame(header []byte, number uint32, page []byte) ([]byte, [2]uint32) {
	start := appendWords(nil, number, uint32(len(d.file)/sqlitePage))
	sum := walChecksum(walChecksum(d.sum, start), page)
	return slices.Concat(start, header[16:24], appendWords(nil, sum[:]...), page), sum
}

// table returns the rows on a page.
func (d *databaseImage) table(number uint32) (rows []string) {
	page := d.newer[number]
	if page == nil {
		page = d.file[(number-1)*sqlitePage:]
	}
	for i := range int(bigEndian.Uint16(page[3:])) {
		cell := page[bigEndian.Uint16(page[8+2*i:]):]
		rows = append(rows, string(cell[4:2+cell[0]]))
	}
	return rows
}

// rows returns the rows of all tables, or none if the file is no database.
func (d *databaseImage) rows() (rows []string) {
	if len(d.file) != (1+len(sqliteTables))*sqlitePage {
		return nil
	}
	for i := range sqliteTables {
		rows = append(rows, d.table(uint32(firstTable+i))...)
	}
	return rows
}

// A connection is a program's open database.
type connection struct {
	*databaseImage
	main, log, shared *os.File
}

func connect(path string) (c *connection, err error) {
	c = new(connection)
	if c.main, err = os.OpenFile(path, os.O_RDWR, 0); err != nil {
		return nil, err
	}
	file, errFile := io.ReadAll(c.main)
	if c.log, err = os.OpenFile(path+"-wal", os.O_RDWR|os.O_CREATE, 0o644); err != nil {
		return nil, err
	}
	if c.shared, err = os.OpenFile(path+"-shm", os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o644); err != nil {
		return nil, err
	}
	log, errLog := io.ReadAll(c.log)
	c.databaseImage = recoverDatabase(file, log)
	_, err = c.shared.Write(binary.NativeEndian.AppendUint32(nil, walVersion))
	return c, errors.Join(errFile, errLog, err, c.shared.Truncate(32<<10))
}

// insert commits a row.
func (c *connection) insert(table int, word string) error {
	number := uint32(firstTable + table%len(sqliteTables))
	var records [][]byte
	for _, row := range append(c.table(number), word) {
		records = append(records, sqliteRecord(row))
	}
	return c.commit(number, leafPage(0, records))
}

// commit appends a page to the log.
func (c *connection) commit(number uint32, page []byte) error {
	if len(c.newer) == 0 {
		if err := c.restartLog(); err != nil {
			return err
		}
	}
	frame, sum := c.frame(c.header, number, page)
	_, err := c.log.WriteAt(frame, int64(walHeaderSize+c.frames*len(frame)))
	c.frames, c.sum, c.newer[number] = c.frames+1, sum, page
	return errors.Join(err, c.log.Sync())
}

// restartLog writes a header with new salts, which invalidates the frames behind it.
func (c *connection) restartLog() error {
	sequence, salt := uint32(0), rand.Uint32()
	if c.header != nil {
		sequence, salt = bigEndian.Uint32(c.header[12:])+1, bigEndian.Uint32(c.header[16:])+1
	}
	header := appendWords(nil, walMagic, walVersion, sqlitePage, sequence, salt, rand.Uint32())
	c.frames, c.sum = 0, walChecksum([2]uint32{}, header)
	c.header = appendWords(header, c.sum[:]...)
	_, err := c.log.WriteAt(c.header, 0)
	return err
}

// checkpoint copies the log's pages into the database. Without any, it writes nothing.
func (c *connection) checkpoint() error {
	for _, number := range slices.Sorted(maps.Keys(c.newer)) {
		at := int64(number-1) * sqlitePage
		copy(c.file[at:], c.newer[number])
		if _, err := c.main.WriteAt(c.newer[number], at); err != nil {
			return err
		}
	}
	clear(c.newer)
	return c.main.Sync()
}

// close takes a checkpoint, which lasts for a time, and deletes the log.
func (c *connection) close(length time.Duration) error {
	err := c.checkpoint()
	time.Sleep(length)
	err = errors.Join(err, c.shared.Close(), c.log.Close())
	_, _ = os.Remove(c.shared.Name()), os.Remove(c.log.Name()) // SQLite ignores these errors too
	return errors.Join(err, c.main.Close())
}

// TestImitatedDatabase has SQLite read what the imitation has written, and the other way round.
func TestImitatedDatabase(t *testing.T) {
	if _, err := exec.LookPath("sqlite3"); err != nil && os.Getenv("RESONATE_CI") != "1" {
		t.Skip(err)
	}
	path := filepath.Join(t.TempDir(), "x.db")
	if err := os.WriteFile(path, newDatabase(), 0o644); err != nil {
		t.Fatal(err)
	}
	c, err := connect(path)
	if err != nil {
		t.Fatal(err)
	}
	// The last commit restarts the log, and leaves a stale frame behind its own.
	err = errors.Join(c.insert(0, "a"), c.insert(1, "b"), c.checkpoint(), c.insert(1, "c"), c.log.Close(), c.shared.Close(), c.main.Close())
	if err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command("sqlite3", path, ".dbconfig no_ckpt_on_close on",
		"pragma integrity_check; select x from t0; select x from t1; insert into t0 values ('d')").CombinedOutput()
	if want := "ok\na\nb\nc\n"; err != nil || !strings.HasSuffix(string(out), want) {
		t.Errorf("sqlite3 prints %q (%v), want %q", out, err, want)
	}
	if got, want := linesOf(path, peek), []string{"a", "d", "b", "c"}; !slices.Equal(got, want) {
		t.Errorf("the imitation reads %q, want %q", got, want)
	}
}
