package members

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"sync"

	"resonate/internal/folder/statefile"
	"resonate/pkg/encoding/wire"
	"resonate/pkg/fs/durable"
	"resonate/pkg/fs/private"
	"resonate/pkg/text/quote"
)

// A File stores a Set in the node's state directory. It is safe for concurrent use within one process; each folder has
// only one.
type File struct {
	Path string

	mu sync.Mutex // held while writing, so that an older set never replaces a newer one
}

const (
	fileMagic = "resonate members 1\n"

	maxFile = len(fileMagic) + sha256.Size + maxMessage + 100
)

// stored is the message in the file.
type stored struct {
	key Key // this node's key
	set []byte
}

func (s *stored) fields(c *wire.Codec) {
	wire.FullArray(c, 1, s.key[:])
	wire.Alias(c, 2, &s.set)
}

// Load reads the set of the node with the given private key. Without a file, the set contains only that node. If the
// file is damaged, belongs to another node, or is writable by others, Load returns an error that names the remedy. It
// never falls back to an empty set, which would lose the record of forgotten nodes.
func (f *File) Load(private ed25519.PrivateKey) (*Set, error) {
	s := New(private)
	b, err := f.read()
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	if err != nil {
		return nil, err
	}
	if err := s.restore(b); err != nil {
		return nil, statefile.Members.Damaged(f.Path, err)
	}
	return s, nil
}

func (f *File) read() ([]byte, error) {
	file, err := durable.OpenFile(f.Path, os.O_RDONLY, 0)
	if err != nil {
		return nil, fmt.Errorf("open members: %w", err)
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return nil, fmt.Errorf("stat members %s: %w", f.Path, err)
	}
	switch err := private.Ensure(f.Path, info.Mode(), private.NoWrite); {
	case err == nil || durable.IsCarried(f.Path):
	case !errors.Is(err, private.ErrMode):
		return nil, fmt.Errorf("use members: %w", err)
	default:
		return nil, fmt.Errorf("use members %s: mode %04o lets others change it: restore it from a backup, or run chmod 600 %s",
			f.Path, info.Mode().Perm(), quote.ShellPath(f.Path))
	}
	b, err := io.ReadAll(io.LimitReader(file, int64(maxFile)+1))
	if err != nil {
		return nil, fmt.Errorf("read members %s: %w", f.Path, err)
	}
	return b, nil
}

// Save writes the current state of s, replacing the file atomically and durably.
func (f *File) Save(s *Set) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := durable.ReplaceFile(f.Path, s.store()); err != nil {
		return fmt.Errorf("write members %s: %w", f.Path, err)
	}
	return nil
}

// store returns the file contents for s.
func (s *Set) store() []byte {
	v := s.current.Load()
	return sealed(wire.Append(nil, (&stored{v.self, v.kept.encode()}).fields))
}

func sealed(message []byte) []byte {
	sum := sha256.Sum256(message)
	return append(append([]byte(fileMagic), sum[:]...), message...)
}

// restore loads the output of store into a new set.
func (s *Set) restore(b []byte) error {
	rest, ok := bytes.CutPrefix(b, []byte(fileMagic))
	if !ok || len(b) > maxFile || len(rest) < sha256.Size {
		return fmt.Errorf("truncated file or unknown version: %w", ErrFormat)
	}
	message := rest[sha256.Size:]
	if sha256.Sum256(message) != [sha256.Size]byte(rest) {
		return fmt.Errorf("wrong checksum: %w", ErrFormat)
	}
	var file stored
	switch err := format.Decode(message, file.fields); {
	case err != nil:
		return err
	case file.key != s.Key():
		return fmt.Errorf("the file belongs to node %s, but this is node %s: %w", file.key.ID(), s.Key().ID(), ErrFormat)
	}
	statements, err := Decode(file.set)
	if err != nil {
		return err
	}
	_, err = s.Merge(statements)
	return err
}
