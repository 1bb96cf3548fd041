package folder

import (
	"log/slog"
	"slices"
	"testing"
)

func TestSystemDirectoriesOfADriveAreIgnored(t *testing.T) {
	fo, err := Claim(Options{Dir: t.TempDir(), StateHome: t.TempDir(), Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer fo.Close()
	for path, want := range map[string]bool{
		"System Volume Information": true, "$RECYCLE.BIN/S-1/$R1.txt": true, "$Recycle.Bin": true, ".Trashes/501": true,
		"backup/$RECYCLE.BIN": false, ".Trashes2": false, "lost+found/1": false,
	} {
		if ignored, in := fo.Rules.Ignored(path, true), InDriveDir(path); ignored != want || in != want {
			t.Errorf("%s: ignored %v, in a system directory %v; want %v", path, ignored, in, want)
		}
	}
	if !fo.Rules.MayExclude("", slices.Values([]string{".Trashes"})) {
		t.Error("MayExclude misses .Trashes")
	}
}
