package checkpoint

import (
	"errors"
	"io"

	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// maxLog is the size of the largest log whose checkpoint is recognised. It is read into memory. SQLite keeps a log at
// about 4 MB, unless a transaction is larger.
const maxLog = 64 << 20

var (
	errChanged   = errors.New("the file has changed")
	errNoCommits = errors.New("the log has no commits that fit the database")
)

// A prediction computes the content that a checkpoint will give a database. All that it reads is verified by hash, so
// it needs no lock, and a program may change the files meanwhile.
type prediction struct {
	database, log string
	blocks        merkle.BlockList // of the database
	logContent    merkle.Hash
	logSize       int64

	read int64 // how many bytes it has read
}

// pages are the content of a database up to its last page. SQLite ignores what follows in the file.
type pages struct {
	hash merkle.Hash
	size int64
}

func (p *prediction) run(root *safefs.Root) (pages, error) {
	log, err := root.OpenFile(p.log)
	if err != nil {
		return pages{}, err
	}
	defer log.Close()
	database, err := root.OpenFile(p.database)
	if err != nil {
		return pages{}, err
	}
	defer database.Close()
	data := make([]byte, p.logSize)
	if err := p.readAt(log, data, 0); err != nil {
		return pages{}, err
	}
	if merkle.BlocksIn(data).Root() != p.logContent {
		return pages{}, errChanged
	}
	commits, ok := ParseWAL(data)
	if !ok || commits.Size > p.blocks.Size()+p.logSize+merkle.MaxBlock { // SQLite calls that corrupt
		return pages{}, errNoCommits
	}
	list, err := p.apply(database, commits)
	return pages{list.Root(), commits.Size}, err
}

// apply returns the blocks of the database after the commits. It reads only around the pages that they write.
func (p *prediction) apply(database io.ReaderAt, commits WALCommits) (merkle.BlockList, error) {
	var out chunker
	var at int64
	for i, b := range p.blocks {
		size := min(int64(b.Size), commits.Size-at)
		whole := size == int64(b.Size) && i < len(p.blocks)-1 // only the last block ends without a boundary
		if whole && len(out.rest) == 0 && !commits.touch(at, size) {
			out.list = append(out.list, b)
		} else if size > 0 {
			data := make([]byte, b.Size)
			if err := p.readAt(database, data, at); err != nil {
				return nil, err
			}
			if merkle.HashBlock(data) != b.Hash {
				return nil, errChanged
			}
			commits.Apply(data[:size], at)
			out.add(data[:size])
		}
		at += size
	}
	for ; at < commits.Size; at += merkle.MaxBlock {
		data := make([]byte, min(merkle.MaxBlock, commits.Size-at))
		commits.Apply(data, at)
		out.add(data)
	}
	return append(out.list, merkle.BlocksIn(out.rest)...), nil
}

func (p *prediction) readAt(f io.ReaderAt, data []byte, at int64) error {
	n, err := f.ReadAt(data, at)
	if p.read += int64(n); n == len(data) {
		return nil
	}
	return err
}

// pagesIn returns the pages of a database whose file has these blocks, as far as its header counts them. It reads at
// most two blocks.
func pagesIn(file io.ReaderAt, blocks merkle.BlockList) (pages, error) {
	var found merkle.BlockList
	var at, size int64
	for i, b := range blocks {
		if i > 0 && at+int64(b.Size) <= size {
			found, at = append(found, b), at+int64(b.Size)
			continue
		}
		data := make([]byte, b.Size)
		if n, _ := file.ReadAt(data, at); n < len(data) || merkle.HashBlock(data) != b.Hash {
			return pages{}, errChanged
		}
		if i == 0 {
			size = SizeInHeader(data)
		}
		if size-at < int64(b.Size) {
			return pages{append(found, merkle.BlocksIn(data[:size-at])...).Root(), size}, nil
		}
		found, at = append(found, b), at+int64(b.Size)
	}
	return pages{found.Root(), at}, nil
}

// A chunker cuts data into blocks as soon as their boundaries are known.
type chunker struct {
	list merkle.BlockList
	rest []byte // follows the last boundary
}

func (c *chunker) add(data []byte) {
	c.rest = append(c.rest, data...)
	for {
		n := merkle.Cut(append(c.rest, 0)) // the extra byte tells a boundary at the end from the end of the data
		if n > len(c.rest) {
			return
		}
		c.list, c.rest = append(c.list, merkle.Block{Hash: merkle.HashBlock(c.rest[:n]), Size: uint32(n)}), c.rest[n:]
	}
}
