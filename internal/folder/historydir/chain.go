package historydir

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"slices"

	"resonate/internal/folder"
	"resonate/internal/folder/historyname"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// A chain reads the blocks of a version in the history: from its own file, and if that is a difference, from the newer
// versions up to the first whole one. A read may fail unless the caller holds History.thinning.
type chain struct {
	blockIndex // its offsets are in the files that where has

	h     *History
	where map[merkle.Hash]string
	buf   []byte

	file *os.File // the file that was read last
	name string   // its name
}

// versions returns all files in the history that are versions of the same path as file, oldest first.
func (h *History) versions(file string) ([]string, error) {
	base := baseOf(file)
	files, err := h.versionsIn(path.Dir(file), wantedNames{base: base})
	return files[base], err
}

// versionsIn returns the regular files among namesIn for a mirror, by baseOf.
func (h *History) versionsIn(mirror string, wanted wantedNames) (map[string][]string, error) {
	names, _, err := h.namesIn(&keptDir{file: mirror}, wanted)
	files := make(map[string][]string)
	for _, n := range names {
		if n.kind == safefs.File {
			files[n.base()] = append(files[n.base()], n.file())
		}
	}
	return files, err
}

// baseOf returns the name of a version in the history without its time.
func baseOf(file string) string {
	base, _, _ := historyname.Parse(path.Base(file))
	return base
}

// indexOf returns the block index of a version in the history. For a whole version it reads the entire file.
func (h *History) indexOf(ctx context.Context, file string) (blockIndex, error) {
	f, err := h.root.OpenFile(file)
	if err != nil {
		return blockIndex{}, err
	}
	defer f.Close()
	info, err := safefs.Fstat(f)
	if err != nil {
		return blockIndex{}, err
	}
	if isDifference(file) {
		return readDifference(f, info.Size)
	}
	list, err := merkle.SplitAt(h.folder.Reader(ctx, f, true), info.Size, 1, nil)
	return indexOfWhole(list), err
}

// openChain locates the needed blocks of the version files[0], whose index is x. The other files are the newer
// versions. If needed is nil, it locates all blocks.
func (h *History) openChain(ctx context.Context, files []string, x blockIndex, needed []bool) (*chain, error) {
	c := &chain{h: h, list: x.list, buf: make([]byte, merkle.MaxBlock)}
	c.where, c.at = make(map[merkle.Hash]string), make(map[merkle.Hash]int64)
	missing := make(map[merkle.Hash]bool)
	for i, b := range x.list {
		if !folder.IsHole(b) && (needed == nil || needed[i]) {
			missing[b.Hash] = true
		}
	}
	for i, file := range files {
		if i > 0 {
			var err error
			if x, err = h.indexOf(ctx, file); err != nil {
				return nil, fmt.Errorf("%s: %w", file, err)
			}
		}
		for hash, at := range x.at {
			if missing[hash] {
				c.where[hash], c.at[hash] = file, at
				delete(missing, hash)
			}
		}
		if len(missing) == 0 {
			return c, nil
		}
	}
	return nil, errNoBase
}

var errNoBase = errors.New("it is stored as a difference from a newer version, which was changed or removed by hand")

// read returns a verified block. It is valid until the next call.
func (c *chain) read(b merkle.Block) (data []byte, err error) {
	if name, held := c.where[b.Hash]; held && name != c.name {
		c.close()
		if c.file, err = c.h.root.OpenFile(name); err != nil {
			return nil, err
		}
		c.name = name
	}
	if held, err := c.readHeld(c.file, b, c.buf[:b.Size]); err != nil || !held {
		return nil, fmt.Errorf("read %s: %w", c.name, cmp.Or(err, errNoBase))
	}
	return c.buf[:b.Size], nil
}

func (c *chain) close() {
	if c.file != nil {
		c.file.Close() // it was only read
		c.file, c.name = nil, ""
	}
}

// openDifference locates all blocks of the version that a difference encodes. The caller holds History.thinning.
func (h *History) openDifference(ctx context.Context, difference string) (*chain, error) {
	files, err := h.versions(difference)
	i := slices.IndexFunc(files, func(f string) bool { return f >= difference })
	if err != nil || i < 0 || files[i] != difference && files[i] != wholePath(difference) {
		return nil, errors.Join(err, fmt.Errorf("%s: %w", difference, os.ErrNotExist))
	}
	x, err := h.indexOf(ctx, files[i])
	if err != nil {
		return nil, fmt.Errorf("%s: %w", difference, err)
	}
	return h.openChain(ctx, files[i:], x, nil)
}

// writeTo writes all blocks, and closes the chain.
func (c *chain) writeTo(w io.Writer) error {
	defer c.close()
	for _, b := range c.list {
		data, err := c.read(b)
		if err == nil {
			_, err = w.Write(data)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// expand reconstructs the version that a difference encodes in a new file.
func (h *History) expand(ctx context.Context, to *os.File, difference string) error {
	_ = h.lock() // on error, try anyway: the version may not need an unfinished patch's blocks
	defer h.thinning.Unlock()
	c, err := h.openDifference(ctx, difference)
	if err == nil {
		err = c.writeTo(folder.SparseWriter(to))
	}
	if err == nil {
		_, err = folder.EndSparse(to, c.list.Size())
	}
	return err
}
