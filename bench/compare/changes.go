//go:build unix

package main

import (
	"context"
	"errors"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strconv"
)

// A change alters folder a, and returns the conditions under which it is visible in folder b.
type change func() ([]condition, error)

func unchanged() ([]condition, error) { return nil, nil }

// plant makes the tree in folder a, of as many copies of the sources as -scale says, rounded up.
func (c *catchUp) plant(ctx context.Context) error {
	for i := range int(math.Ceil(c.o.scale)) {
		if err := copySources(ctx, c.series, filepath.Join(c.p.a, c.top, strconv.Itoa(i))); err != nil {
			return err
		}
	}
	return nil
}

// files returns every nth file of the tree, relative to the folder.
func (c *catchUp) files(nth int) (paths []string, err error) {
	seen := 0
	err = fs.WalkDir(os.DirFS(c.p.a), c.top, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		if seen++; seen%nth == 0 {
			paths = append(paths, path)
		}
		return nil
	})
	return paths, err
}

func (c *catchUp) editThird() (want []condition, err error) {
	files, err := c.files(3)
	for _, path := range files {
		content, err := os.ReadFile(filepath.Join(c.p.a, path))
		if err != nil {
			return nil, err
		}
		content = append(content, "// edited\n"...)
		if err := overwrite(filepath.Join(c.p.a, path), content); err != nil {
			return nil, err
		}
		want = append(want, exists(filepath.Join(c.p.b, path), int64(len(content))))
	}
	return want, err
}

func (c *catchUp) deleteThird() (want []condition, err error) {
	files, err := c.files(3)
	for _, path := range files {
		if err := os.Remove(filepath.Join(c.p.a, path)); err != nil {
			return nil, err
		}
		want = append(want, absent(filepath.Join(c.p.b, path)))
	}
	return want, err
}

func (c *catchUp) moveTree(top string) change {
	return func() ([]condition, error) {
		from, to := filepath.Join(c.p.a, c.top), filepath.Join(c.p.a, top)
		if err := errors.Join(os.MkdirAll(filepath.Dir(to), 0o755), os.Rename(from, to)); err != nil {
			return nil, err
		}
		want, err := mirrored(to, filepath.Join(c.p.b, top))
		want = append(want, absent(filepath.Join(c.p.b, c.top)))
		c.top = top
		return want, err
	}
}
