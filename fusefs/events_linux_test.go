//go:build !386 && !arm

package fusefs

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"resonate/internal/test/level"
)

func TestChangesShowDuringASeriesOfWrites(t *testing.T) {
	level.E2E(t)
	m, store, dir := mounted(t, fakeFolder{})
	must(t, os.WriteFile(filepath.Join(store, "other"), nil, 0o644))
	log, err := os.Create(filepath.Join(dir, "log"))
	must(t, err)
	defer log.Close()
	series := func() {
		for range 2 * seriesLength {
			_, err := log.WriteString("line\n")
			must(t, err)
		}
	}
	hasSize := func(want int64) error {
		info, err := os.Stat(filepath.Join(dir, "other"))
		if err == nil && info.Size() != want {
			err = fmt.Errorf("the mount shows %d bytes, want %d", info.Size(), want)
		}
		return err
	}
	for size := range int64(30) {
		series()
		must(t, os.Truncate(filepath.Join(store, "other"), size))
		switch size % 3 {
		case 0:
			m.Settle(t.Context())
			must(t, hasSize(size))
		case 1:
			until(t, func() error { series(); return hasSize(size) })
		case 2:
			until(t, func() error { return hasSize(size) })
		}
	}
}
