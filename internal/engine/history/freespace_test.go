package history

import (
	"context"
	"log/slog"
	"sync"
	"syscall"
	"testing"
	"time"

	"resonate/internal/folder/historydir"
	"resonate/pkg/fs/diskspace"
)

// onSmallDisk returns the pruner of the versions a to d. They are on a disk of ten units, of which others take some.
func onSmallDisk(t *testing.T, others int64) (*Pruner, *historydir.History) {
	t.Helper()
	fo, h := claim(t)
	for i, p := range []string{"a", "b", "c", "d"} {
		keep(t, fo, p, time.Now().Add(time.Duration(i-10)*time.Hour))
	}
	k := NewPruner(fo, h, Bounds{Reserve: 1 << 30}, slog.New(slog.DiscardHandler))
	k.space = func() (free, capacity historydir.Space, err error) {
		use, err := h.Totals.Use(t.Context())
		return historydir.Space{Bytes: max((10-others)*sizeUnit-use.Bytes, 0)}, historydir.Space{Bytes: 10 * sizeUnit}, err
	}
	return k, h
}

func TestWriterWaitsForRoom(t *testing.T) {
	k, h := onSmallDisk(t, 0)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { k.Run(ctx) })
	defer running.Wait()
	defer cancel()
	if k.MakeRoom(ctx, 9*sizeUnit, syscall.EIO) {
		t.Error("a write is to be repeated after an error that has nothing to do with space")
	}
	wantKept(t, h, "after another error", "a", "b", "c", "d")
	if !k.MakeRoom(ctx, 1, &diskspace.FullError{Wanted: 5 * sizeUnit}) {
		t.Error("a refused write is not to be repeated")
	}
	wantKept(t, h, "when the writer goes on", "c", "d")
}

func TestFileThatNeverFitsLeavesAHistory(t *testing.T) {
	k, h := onSmallDisk(t, 0)
	for range 3 { // the device tries again
		for written := int64(sizeUnit); ; written += sizeUnit / 4 {
			free, capacity, _ := k.space()
			if free.Bytes -= written; free.Bytes < 0 {
				break
			} else if free.Bytes < sizeUnit/2 {
				k.makeRoom(t.Context(), spaceRequest{bytes: sizeUnit / 2, written: written}, free, capacity)
			}
		}
		wantKept(t, h, "after the upload", "b", "c", "d")
	}
}

func TestVersionToRestoreDoesNotGiveWay(t *testing.T) {
	k, h := onSmallDisk(t, 6)
	defer h.Protect([]string{historydir.KeptPath("a", time.Now())})()
	capacity := historydir.Space{Bytes: 10 * sizeUnit}
	k.makeRoom(t.Context(), spaceRequest{bytes: 7 * sizeUnit / 2}, historydir.Space{}, capacity)
	wantKept(t, h, "if the others free too little", "a", "b", "c", "d")
	k.makeRoom(t.Context(), spaceRequest{bytes: sizeUnit / 2}, historydir.Space{}, capacity)
	wantKept(t, h, "if they free enough", "a", "d")
}

func TestRoomToStart(t *testing.T) {
	k, h := onSmallDisk(t, 5)
	k.MakeRoomToStart(t.Context())
	wantKept(t, h, "with room for the state", "a", "b", "c", "d")
	k, _ = onSmallDisk(t, 6)
	k.MakeRoomToStart(t.Context())
	if free, _, err := k.space(); free.Bytes < sizeUnit || err != nil {
		t.Errorf("on a full disk: got %d free bytes and %v, want at least %d", free.Bytes, err, sizeUnit)
	}
}

func TestWriterWaitsForWhatWasJustKept(t *testing.T) {
	fo, h := claim(t)
	keep(t, fo, "a", time.Now())
	k := NewPruner(fo, h, Bounds{Reserve: 1}, slog.New(slog.DiscardHandler))
	k.makeRoom(t.Context(), spaceRequest{bytes: 1}, historydir.Space{}, historydir.Space{Bytes: 10 * sizeUnit})
	wantKept(t, h, "after a write has failed")
}
