package inuse

import (
	"os"
	"testing"
	"time"

	"resonate/internal/folder/statefile"
	"resonate/internal/test/fixture"
)

func TestDisplacedFileThatIsWritten(t *testing.T) {
	for _, c := range []struct {
		name, nextBoot string
		linked         bool
		want           int
	}{
		{name: "after a restart", nextBoot: "first", want: 1},
		{name: "after a reboot", nextBoot: "second"},
		{name: "with another name", nextBoot: "first", linked: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := fixture.New(t)
			d := LoadDisplaced(f.Folder, "first", true, f.Log)
			f.Write("kept", "old")
			if c.linked {
				if err := os.Link(f.Path("kept"), f.Path("other")); err != nil {
					t.Fatal(err)
				}
			}
			info, err := f.Folder.Root.Lstat("kept")
			if err != nil {
				t.Fatal(err)
			}
			d.Note("kept", "log", info)
			if written, _ := d.Written(time.Now()); len(written) > 0 {
				t.Errorf("before a write: got %v, want none", written)
			}
			d.Save()

			f.Write("kept", "old and new")
			d = LoadDisplaced(f.Folder, c.nextBoot, true, f.Log)
			if written, _ := d.Written(time.Now()); len(written) != c.want || c.want > 0 && written[0].Path != "log" {
				t.Errorf("after a write: got %v, want %d of the path log", written, c.want)
			}
		})
	}
}

func TestPollingOfDisplacedFilesEnds(t *testing.T) {
	f := fixture.New(t)
	d := LoadDisplaced(f.Folder, "boot", true, f.Log)
	f.Write("kept", "old")
	info, err := f.Folder.Root.Lstat("kept")
	if err != nil {
		t.Fatal(err)
	}
	d.Note("kept", "log", info)
	now := time.Now()
	for polls, next := 0, firstPoll; next > 0; polls++ {
		if now = now.Add(next); polls > 20 {
			t.Fatalf("got %d polls, and more are due", polls)
		}
		_, next = d.Written(now)
	}
	f.Write("kept", "old and new")
	d.CheckAll()
	if written, _ := d.Written(now); len(written) != 1 {
		t.Errorf("in a later scan: got %v, want the file", written)
	}
}

func FuzzLoadDisplaced(f *testing.F) {
	fx := fixture.New(f)
	d := LoadDisplaced(fx.Folder, "boot", true, fx.Log)
	d.files, d.changed = []Kept{{File: "kept", Path: "log", size: 1}}, true
	d.Save()
	data, err := os.ReadFile(statefile.Displaced.Path(d.folder.State))
	if err != nil {
		f.Fatal(err)
	}
	f.Add(data)
	f.Fuzz(func(t *testing.T, data []byte) {
		if err := os.WriteFile(statefile.Displaced.Path(d.folder.State), data, 0o600); err != nil {
			t.Fatal(err)
		}
		LoadDisplaced(fx.Folder, "boot", true, fx.Log).Written(time.Now())
	})
}
