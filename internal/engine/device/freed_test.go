package device

import (
	"log/slog"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"resonate/internal/folder"
	"resonate/internal/folder/statefile"
	"resonate/pkg/fs/safefs"
)

func testDevice(t *testing.T, state string) *device {
	root, err := safefs.Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { root.Close() })
	d := New(Config{Folder: &folder.Folder{Root: root}, Log: slog.New(slog.DiscardHandler)}).newDevice(Login{})
	if err := d.versions.load(state); err != nil {
		t.Fatal(err)
	}
	return d
}

func TestHowLongANameIsFreed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		state := t.TempDir()
		d := testDevice(t, state)
		free := func() { d.versions.set("f", pathRecord{freed: newFreeing(safefs.Info{}, "f~")}) }
		want := func(after time.Duration, when string, want bool) {
			t.Helper()
			<-time.After(after)
			if _, got := d.versions.freedSince("f", d.horizon()); got != want {
				t.Errorf("%s: got %t, want %t", when, got, want)
			}
		}
		free()
		d = testDevice(t, state)
		want(saveTime-time.Second, "after a restart", true)
		want(2*time.Second, "after a minute", false)
		d.versions.setCut("f", true)
		want(0, "during a later upload", false)

		free()
		u := &upload{begun: time.Now()}
		d.uploads["temp"] = u
		want(time.Hour, "during a slow upload", true)
		clear(d.uploads)
		d.noteUpload(u.begun)
		d.noteUpload(time.Now())
		want(time.Second, "after it", true)
		want(saveTime, "a minute after it", false)

		free()
		d.versions.setCut("f", true)
		want(time.Hour, "after an interrupted upload", true)
	})
}

func TestVersionsOfAnEarlierRelease(t *testing.T) {
	state := t.TempDir()
	if err := os.WriteFile(statefile.DeviceVersions.Path(state), []byte(`"a b" `+strings.Repeat("07", 32)+" true\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if k := testDevice(t, state).versions.known["a b"]; k.content[0] != 7 || !k.cut {
		t.Errorf("got %+v, want the content and an interrupted upload", k)
	}
}
