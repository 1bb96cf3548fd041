// Package statefile declares the small files that resonate keeps for itself, and reads and writes them.
//
// A declaration says how a file is written, and what its damage means. A file with a remedy holds something that only
// the user can replace, so its damage is refused with an error that has the path and that remedy. Any other file is
// rebuilt: the node goes on without the damaged part. A missing file is never an error.
//
// The methods take the directory that a declaration names, which for most is the node's state directory. Packages below
// this one cannot import it, so they get a path or repeat a name, and TestDamagedStateFile checks that they agree.
// docs/formats/state.md lists the declarations, and a test keeps it up to date.
package statefile

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"resonate/merkle"
	"resonate/pkg/encoding/wire"
	"resonate/pkg/fs/durable"
	"resonate/pkg/fs/pathwatch"
	"resonate/pkg/fs/private"
)

// A File is the declaration of a state file.
type File struct {
	Dir     Dir
	Name    string // below Dir; a * stands for the key in each name of a family
	Writing Writing
	Format  string // one of the formats below, or else that of each line, for package fmt
	Remedy  string // for damage; "": the file is rebuilt
	watched bool   // it is read regularly, so package pathwatch remembers it; readers must not change the contents
}

// A Dir is a directory with state files.
type Dir string

// The directories. STATE is the XDG base directory.
const (
	InNode    Dir = "STATE/resonate/NODE"
	InDevice  Dir = InNode + "/devices/NAME"
	InRounds  Dir = InNode + "/store/rounds"
	InMachine Dir = "STATE/resonate/machine"
	InStates  Dir = "STATE/resonate"
	InFolder  Dir = "FOLDER"
)

// A Writing is the way in which a file gets new contents.
type Writing int

const (
	Flushed     Writing = iota // replaced atomically, and on disk when Write returns
	Replaced                   // replaced atomically; a power loss may damage it
	Overwritten                // written in place; a kill may damage it too
)

// The formats. The comment of a declaration, or the package that it names, has the details.
const (
	empty       = "empty"       // only its existence counts
	text        = "text"        // parsed by its user
	raw         = "binary"      // the same
	jsonValue   = "JSON"        // see LoadJSON
	message     = "message"     // see LoadMessage
	checksummed = "checksummed" // the CRC-32 (IEEE, big-endian) of the data, and the data; see Checked
)

// All has the declared files.
var All []*File

func rebuilt(name string, w Writing, format string) *File { return refused(name, w, format, "") }

func refused(name string, w Writing, format, remedy string) *File {
	All = append(All, &File{Dir: InNode, Name: name, Writing: w, Format: format, Remedy: remedy})
	return All[len(All)-1]
}

func (f *File) in(dir Dir) *File { f.Dir = dir; return f }

func (f *File) watch() *File { f.watched = true; return f }

// For returns the file of a family that has a key.
func (f *File) For(key string) *File {
	one := *f
	one.Name = strings.Replace(f.Name, "*", key, 1)
	return &one
}

// List returns the files of a family that has a directory to itself. An unreadable directory has none.
func (f *File) List(state string) (all []*File) {
	entries, _ := os.ReadDir(filepath.Dir(f.Path(state)))
	for _, e := range entries {
		all = append(all, f.For(e.Name()))
	}
	return all
}

// Path returns the path of the file.
func (f *File) Path(state string) string { return filepath.Join(state, f.Name) }

// Exists reports whether the file is known to exist.
func (f *File) Exists(state string) bool {
	_, err := os.Lstat(f.Path(state))
	return err == nil
}

// Read returns the contents of the file. They are nil only if it is missing, or with an error.
func (f *File) Read(state string) ([]byte, error) {
	read := durable.ReadFile
	if f.watched {
		read = pathwatch.ReadFile
	}
	data, err := read(f.Path(state))
	if err != nil {
		return nil, ignoreMissing(err)
	}
	return data, nil
}

// Text returns the contents of a file that counts as empty if it cannot be read.
func (f *File) Text(state string) string {
	data, _ := f.Read(state)
	return string(data)
}

// Checked returns the data of a checksummed file, and whether that could be read and is intact.
func (f *File) Checked(state string) (data []byte, ok bool) {
	b, _ := f.Read(state)
	if len(b) < crc32.Size || binary.BigEndian.Uint32(b) != crc32.ChecksumIEEE(b[crc32.Size:]) {
		return nil, false
	}
	return b[crc32.Size:], true
}

// Load passes the contents of the file to parse, unless it is missing. An error of parse means damage.
func (f *File) Load(state string, parse func([]byte) error) error {
	data, err := f.Read(state)
	if data == nil {
		return err
	}
	return f.Damaged(f.Path(state), parse(data))
}

// LoadPrivate is Load for a file whose mode must not have the forbidden bits: see private.Ensure.
func (f *File) LoadPrivate(state string, forbidden fs.FileMode, parse func([]byte) error) error {
	return f.Load(state, func(data []byte) error {
		info, err := os.Stat(f.Path(state))
		if err == nil {
			err = private.Ensure(f.Path(state), info.Mode(), forbidden)
		}
		if err != nil {
			return err
		}
		return parse(data)
	})
}

// LoadJSON is Load for a file of JSON.
func (f *File) LoadJSON(state string, value any) error {
	return f.Load(state, func(data []byte) error { return json.Unmarshal(data, value) })
}

// LoadMessage is Load for a file that has one message.
func (f *File) LoadMessage(state string, fields func(*wire.Codec)) error {
	format := wire.Format{Err: merkle.ErrFormat}
	return f.Load(state, func(data []byte) error { return format.Decode(data, fields) })
}

// Damaged returns the error for the file at path, which cannot be used for a cause. It is nil if the cause is.
func (f *File) Damaged(path string, cause error) error {
	switch {
	case cause == nil:
		return nil
	case f.Remedy == "":
		return fmt.Errorf("read %s: %w", path, cause)
	}
	return fmt.Errorf("read %s: %w; %s", path, cause, f.Remedy)
}

// Scan scans each line of the file into fields, and then calls found. If the file is rebuilt, a line that does not fit
// is skipped: a kill may have cut it short.
func (f *File) Scan(state string, found func(), fields ...any) error {
	return f.Load(state, func(data []byte) error { return f.ScanText(data, found, fields...) })
}

// ScanText is Scan for contents that the caller has read. Its error is a cause for Damaged.
func (f *File) ScanText(data []byte, found func(), fields ...any) error {
	for line := range strings.Lines(string(data)) {
		if _, err := fmt.Sscanf(line, f.Format, fields...); err == nil {
			found()
		} else if f.Remedy != "" {
			return fmt.Errorf("invalid line %.200q", line)
		}
	}
	return nil
}

// AppendLine appends the line that Scan reads into these fields.
func (f *File) AppendLine(data []byte, fields ...any) []byte {
	return fmt.Appendf(data, f.Format, fields...)
}

// Write gives the file new contents, in the declared way. A new file has mode 0600. Write creates a missing
// subdirectory, but never the state directory.
func (f *File) Write(state string, data []byte) error {
	if f.Format == checksummed {
		data = append(binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE(data)), data...)
	}
	path := f.Path(state)
	err := f.Writing.write(path, data)
	if errors.Is(err, fs.ErrNotExist) && strings.Contains(f.Name, "/") {
		_ = os.Mkdir(filepath.Dir(path), 0o700) // the write reports a failure
		err = f.Writing.write(path, data)
	}
	if err != nil {
		return fmt.Errorf("save %s: %w", path, err)
	}
	return nil
}

func (w Writing) write(path string, data []byte) error {
	switch w {
	case Replaced:
		return durable.ReplaceUnsynced(path, data)
	case Overwritten:
		return os.WriteFile(path, data, 0o600)
	}
	return durable.ReplaceFile(path, data)
}

// WriteJSON is Write for a file of JSON.
func (f *File) WriteJSON(state string, value any) error {
	data, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return f.Write(state, data)
}

// Append adds data to the file, which need not exist. The data outlasts a kill, but is not flushed.
func (f *File) Append(state string, data []byte) error { return f.AppendSync(state, data, false) }

// AppendSync is Append that flushes the data if sync is true.
func (f *File) AppendSync(state string, data []byte, sync bool) error {
	file, err := durable.OpenFile(f.Path(state), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	if _, err = file.Write(data); err == nil && sync {
		err = file.Sync()
	}
	return errors.Join(err, file.Close())
}

// Remove removes the file, if it exists. That is not flushed.
func (f *File) Remove(state string) error { return ignoreMissing(durable.Remove(f.Path(state))) }

// Revoke is Remove for a file that grants access, which a power loss must not bring back.
func (f *File) Revoke(state string) error {
	if err := durable.Remove(f.Path(state)); err != nil {
		return ignoreMissing(err)
	}
	return durable.SyncDir(filepath.Dir(f.Path(state)))
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
