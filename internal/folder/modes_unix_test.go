//go:build unix

package folder

import (
	"log/slog"
	"syscall"
	"testing"

	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

func TestNoModeIsSetOnADiskThatRefusesChmod(t *testing.T) {
	for _, c := range []struct {
		probe error
		mode  uint32
	}{{nil, 0o755}, {syscall.EIO, 0o755}, {syscall.EPERM, 0o600}, {syscall.ENOTSUP, 0o600}} {
		fault := func(l safefs.Label) error { return map[safefs.Label]error{"place.chmod": c.probe}[l] }
		fo, err := Claim(Options{Dir: t.TempDir(), StateHome: t.TempDir(), Log: slog.New(slog.DiscardHandler), Fault: fault})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(fo.Close)
		e := &merkle.Entry{Kind: merkle.File, Mode: 0o755, Size: page, MTime: 1e18}
		disk, _, err := fo.WriteWhole("f", e, zeroPage[:])
		if err == nil {
			err = fo.PutAttributes(ApplyLabels, "f", e, &disk)
		}
		if err != nil || disk.Mode != c.mode || disk.MTime != e.MTime {
			t.Errorf("probe %v: got mode %o, time %d, %v; want %o, %d", c.probe, disk.Mode, disk.MTime, err, c.mode, e.MTime)
		}
	}
}
