package folder

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strconv"
	"strings"

	"resonate/internal/folder/statefile"
	"resonate/pkg/fs/safefs"
)

// marksPath is the file that lists the marked files. It is stored in the folder, because it is about the modes there. A
// line "+ INODE BITS PATH" says that a file has lost these bits of its mode (octal), or is about to. A line "- INODE"
// says that it has them back. PATH is quoted as in Go.
var marksPath = statefile.Marked.Name

// Size limits of that file, in bytes.
const (
	maxMarksFile  = 64 << 20 // the most that Read reads
	fullMarksFile = 8 << 20  // from this size on, Shorten rewrites it
)

// WriteBits are the mode bits that a mark takes away.
const WriteBits = 0o222

// A Mark says that a file has lost its write bits, because another node holds its lock.
type Mark struct {
	Path  string // where the file was last seen
	Inode uint64
	Bits  uint32 // the removed bits
}

// A MarkFile reads and writes marksPath. It is not safe for concurrent use.
type MarkFile struct {
	f    *os.File // nil: not opened yet
	size int64    // of the complete lines
}

// Read returns the marks in the file, or none if it does not exist.
func (m *MarkFile) Read(root *safefs.Root) ([]*Mark, error) {
	f, err := root.OpenFile(marksPath)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var text []byte
	if err == nil {
		text, err = io.ReadAll(io.LimitReader(f, maxMarksFile))
		f.Close()
	}
	if err != nil {
		return nil, fmt.Errorf("read which files are marked as locked: %w; make it readable for this user", err)
	}
	m.size = int64(bytes.LastIndexByte(text, '\n') + 1)
	return parseMarks(text), nil
}

// parseMarks returns the marks in effect. It skips an incomplete last line: a file is marked only after its line is
// written whole.
func parseMarks(text []byte) []*Mark {
	var order []uint64
	marks := make(map[uint64]*Mark)
	for line := range bytes.Lines(text) {
		what, rest, _ := strings.Cut(string(line), " ")
		rest, whole := strings.CutSuffix(rest, "\n")
		if !whole {
			break
		}
		switch what {
		case "+":
			if mark := parseMark(rest); mark != nil {
				if marks[mark.Inode] == nil {
					order = append(order, mark.Inode)
				}
				marks[mark.Inode] = mark
			}
		case "-":
			if inode, err := strconv.ParseUint(rest, 10, 64); err == nil {
				delete(marks, inode)
			}
		}
	}
	var out []*Mark
	for _, inode := range order {
		if mark := marks[inode]; mark != nil {
			out = append(out, mark)
			delete(marks, inode)
		}
	}
	return out
}

// parseMark parses "INODE BITS PATH". It returns nil if text is invalid.
func parseMark(text string) *Mark {
	f := strings.SplitN(text, " ", 3)
	if len(f) != 3 {
		return nil
	}
	inode, err1 := strconv.ParseUint(f[0], 10, 64)
	bits, err2 := strconv.ParseUint(f[1], 8, 32)
	path, err3 := strconv.Unquote(f[2])
	if errors.Join(err1, err2, err3) != nil || bits == 0 || bits&^WriteBits != 0 || safefs.Valid(path) != nil {
		return nil
	}
	return &Mark{Path: path, Inode: inode, Bits: uint32(bits)}
}

func (m *Mark) line() string {
	return fmt.Sprintf("+ %d %o %s\n", m.Inode, m.Bits, strconv.Quote(m.Path))
}

// Add durably records that files are about to be marked.
func (m *MarkFile) Add(root *safefs.Root, marks []Mark) error {
	var text []byte
	for _, mark := range marks {
		text = append(text, mark.line()...)
	}
	if err := m.append(root, text); err != nil {
		return err
	}
	return m.f.Sync()
}

// Drop records that the marks of some inodes are removed. last says that no mark is left.
func (m *MarkFile) Drop(root *safefs.Root, inodes []uint64, last bool) error {
	if !last {
		var lines []byte
		for _, inode := range inodes {
			lines = fmt.Appendf(lines, "- %d\n", inode)
		}
		return m.append(root, lines)
	}
	if err := m.open(root); err != nil {
		return err
	}
	m.size = 0
	return m.f.Truncate(0)
}

func (m *MarkFile) append(root *safefs.Root, lines []byte) error {
	if err := m.open(root); err != nil {
		return err
	}
	_, err := m.f.WriteAt(lines, m.size)
	if err == nil {
		m.size += int64(len(lines))
	}
	return err
}

// open opens the file for writing, and creates it if necessary.
func (m *MarkFile) open(root *safefs.Root) error {
	if err := root.At("mark.note"); err != nil {
		return err
	}
	if m.f != nil {
		return nil
	}
	f, err := root.Reopen("mark.open", marksPath)
	if errors.Is(err, fs.ErrNotExist) {
		if f, err = root.Create("mark.create", marksPath, 0o600); err == nil {
			err = root.SyncTree(marksPath) // make its name durable too
		}
	}
	if err == nil {
		m.f = f
		err = f.Truncate(m.size) // drop an incomplete last line
	}
	return err
}

// Shorten rewrites the file with the marks in effect, if it has grown long.
func (m *MarkFile) Shorten(fo *Folder, marks func() []Mark) error {
	if m.size < fullMarksFile {
		return nil
	}
	var text strings.Builder
	for _, mark := range marks() {
		text.WriteString(mark.line())
	}
	if err := fo.replaceSmall(marksPath, text.String()); err != nil {
		return err
	}
	m.Close()
	m.size = int64(text.Len())
	return m.open(fo.Root)
}

// Close closes the file, if it is open.
func (m *MarkFile) Close() {
	if m.f != nil {
		m.f.Close()
		m.f = nil
	}
}
