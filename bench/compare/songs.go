//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
)

const (
	songCount = 100
	songBytes = 600_000 // of sound, which does not compress
)

// onSlowLine returns w over a line of slowRate, whatever -slow says.
func (w workload) onSlowLine() workload {
	w.slow = true
	return w
}

// retagsSongs times how a returning machine gets new tags, which are at the start of each song and have another length.
func (c *catchUp) retagsSongs(ctx context.Context) error {
	if err := errors.Join(os.Mkdir(filepath.Join(c.p.a, c.top), 0o755), os.Mkdir(filepath.Join(c.p.b, c.top), 0o755)); err != nil {
		return err
	}
	if _, err := c.writeSongs(c.p.a, "Unknown album"); err != nil {
		return err
	}
	if err := runCommand(ctx, "cp", "-a", filepath.Join(c.p.a, c.top), c.p.b); err != nil { // the line would take half a minute
		return err
	}
	if err := errors.Join(c.startNear(), c.resume(ctx, distant), c.letNotice(ctx)); err != nil {
		return err
	}
	return c.afterChange(ctx, "Peer away, new tags in 100 songs", distant, func() ([]condition, error) {
		return c.writeSongs(c.p.a, "The album with its real name")
	})
}

// writeSongs writes the same songs each time, and returns the conditions under which folder b has their new size.
func (c *catchUp) writeSongs(folder, album string) (want []condition, err error) {
	sound, random := make([]byte, songBytes), noise(7)
	for i := range c.many(songCount) {
		_, _ = random.Read(sound) // it never fails
		name := filepath.Join(c.top, fmt.Sprintf("%03d.mp3", i))
		song := slices.Concat(fmt.Appendf(nil, "ID3 title=Song %d album=%s\n", i, album), sound)
		if err := overwrite(filepath.Join(folder, name), song); err != nil {
			return nil, err
		}
		want = append(want, exists(filepath.Join(c.p.b, name), int64(len(song))))
	}
	return want, nil
}
