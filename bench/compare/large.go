//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
)

// largeFile starts with one incompressible file, and then makes small changes in it.
func largeFile(ctx context.Context, s *series, p *pair) error {
	here, there := filepath.Join(p.a, "large"), filepath.Join(p.b, "large")
	if err := makeLarge(here, s.size.large); err != nil {
		return err
	}
	begin := func() error { return p.begin(ctx) }
	title := "File of " + formatSize(s.size.large)
	err := s.step(ctx, p, title+firstSync, false, begin, exists(there, s.size.large))
	if err != nil || p.tool.ability < updates {
		return err
	}
	if err := changeByte(ctx, s, p, "1 byte changed in its middle", here, s.size.large/2); err != nil {
		return err
	}
	if err := changeByte(ctx, s, p, "Another byte", here, s.size.large/3); err != nil {
		return err
	}
	if p.tool.name == "resonate" || p.tool.name == before {
		err = throughTheMount(ctx, s, p)
	}
	if err != nil { // the mount needs FUSE; the other steps do not
		s.report.fail(p.tool.name, "through the mount", err)
		if err := errors.Join(p.procs.stop(), p.begin(ctx)); err != nil {
			return err
		}
	}
	head := []byte("ten bytes.")
	aside := filepath.Join(p.root, "inserted") // created before the clock starts
	if err := prepend(head, here, aside); err != nil {
		return err
	}
	return s.step(ctx, p, "10 bytes inserted at its start", true, func() error {
		return p.changed(ctx, os.Rename(aside, here))
	}, exists(there, s.size.large+int64(len(head))), reads(there, 0, head))
}

// changeByte changes one byte of the large file, and reports how much the tool writes until it is idle again.
func changeByte(ctx context.Context, s *series, p *pair, row, file string, at int64) error {
	written := p.procs.written()
	other, err := otherByte(p, at)
	if err != nil {
		return err
	}
	act := func() error { return p.changed(ctx, writeAt(file, at, other)) }
	if err := s.step(ctx, p, row, true, act, reads(filepath.Join(p.b, "large"), at, other)); err != nil {
		return err
	}
	if written = p.procs.written() - written; written > 0 {
		s.report.add(row+", MiB written", p.tool.name, float64(written)/(1<<20))
	}
	return nil
}

// mountedEdits is how many bytes are changed through the mount, one after the other.
const mountedEdits = 5

// throughTheMount has the first daemon mount its folder, and changes single bytes of the large file there.
func throughTheMount(ctx context.Context, s *series, p *pair) error {
	mounted := filepath.Join(p.root, "mounted")
	if err := p.procs.stop(); err != nil {
		return err
	}
	if err := startDaemons(p, "-mount", mounted); err != nil {
		return err
	}
	file := filepath.Join(mounted, "large")
	if err := p.await(ctx, s.size.conflictTimeout, pollSlow, exists(file, s.size.large)); err != nil {
		return err
	}
	var took []float64
	for i := range int64(mountedEdits) {
		at := s.size.large / 10 * (i + 1)
		other, err := otherByte(p, at)
		if err == nil {
			err = p.waitIdle(ctx)
		}
		if err != nil {
			return err
		}
		r, err := s.timed(ctx, p, editTime, func() error { return writeAt(file, at, other) }, reads(filepath.Join(p.b, "large"), at, other))
		if err != nil {
			return err
		}
		took = append(took, r.took.Seconds()*1000)
	}
	s.report.add("Another byte, through the mount, p50, ms", p.tool.name, median(took))
	return p.waitIdle(ctx)
}

// otherByte returns a byte that differs from the large file's byte at offset at.
func otherByte(p *pair, at int64) ([]byte, error) {
	f, err := os.Open(filepath.Join(p.a, "large"))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b := make([]byte, 1)
	_, err = f.ReadAt(b, at)
	b[0]++
	return b, err
}

// writeAt writes into a file in place.
func writeAt(file string, at int64, data []byte) error {
	f, err := os.OpenFile(file, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := f.WriteAt(data, at); err != nil {
		return err
	}
	return f.Close()
}

// prepend writes head and the content of from to a new file.
func prepend(head []byte, from, to string) error {
	src, err := os.Open(from)
	if err != nil {
		return err
	}
	defer src.Close()
	dst, err := os.Create(to)
	if err != nil {
		return err
	}
	defer dst.Close()
	if _, err := dst.Write(head); err != nil {
		return err
	}
	if _, err := io.Copy(dst, src); err != nil {
		return err
	}
	return dst.Close()
}

func formatSize(n int64) string {
	if n >= 1<<30 {
		return fmt.Sprintf("%d GiB", n>>30)
	}
	return fmt.Sprintf("%d MiB", n>>20)
}
