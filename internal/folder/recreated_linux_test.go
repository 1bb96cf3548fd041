package folder

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"resonate/internal/folder/statefile"
	"resonate/pkg/fs/safefs"
)

func TestIsRecreated(t *testing.T) {
	again := func(fo *Folder) error { return errors.Join(os.RemoveAll(fo.o.Dir), os.Mkdir(fo.o.Dir, 0o755)) }
	for _, row := range []struct {
		name   string
		change func(fo *Folder) error
		want   bool
	}{
		{"deleted and created again", again, true},
		{"deleted", func(fo *Folder) error { return os.RemoveAll(fo.o.Dir) }, false},
		{"emptied", func(fo *Folder) error { return os.RemoveAll(filepath.Join(fo.o.Dir, StateDir)) }, false},
		{"created again with files", func(fo *Folder) error {
			return errors.Join(again(fo), os.WriteFile(filepath.Join(fo.o.Dir, "f"), nil, 0o644))
		}, false},
		{"renamed", func(fo *Folder) error { return errors.Join(os.Rename(fo.o.Dir, fo.o.Dir+".old"), again(fo)) }, false},
		{"the new mount point of another disk", func(fo *Folder) error {
			fo.Marker.Device++
			fo.copyMarker()
			return again(fo)
		}, false},
		{"an old mount point on the same disk", func(fo *Folder) error {
			later := time.Now().Add(time.Hour)
			return errors.Join(again(fo), os.Chtimes(statefile.Marker.Path(fo.State), later, later))
		}, false},
	} {
		t.Run(row.name, func(t *testing.T) {
			o := Options{Dir: filepath.Join(t.TempDir(), "d"), StateHome: t.TempDir(), Log: slog.New(slog.DiscardHandler)}
			if err := os.Mkdir(o.Dir, 0o755); err != nil {
				t.Fatal(err)
			}
			fo, err := Claim(o)
			if err != nil {
				t.Fatal(err)
			}
			fo.Close()
			if fo.Marker.Birth == 0 {
				t.Skip("this file system has no creation times")
			}
			for safefs.Birth(t.TempDir()) == fo.Marker.Birth { // until the file system's clock has ticked
				time.Sleep(time.Millisecond)
			}
			if err := row.change(fo); err != nil {
				t.Fatal(err)
			}
			if got := IsRecreated(o.Dir, o.StateHome); got != row.want {
				t.Errorf("got %v, want %v", got, row.want)
			}
		})
	}
}
