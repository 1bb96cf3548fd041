package filemanager

import (
	"strconv"
	"testing"
	"time"
)

func TestRestGrowsWithTheNamesShown(t *testing.T) {
	for names, want := range map[int]time.Duration{0: shortestPause, 100: shortestPause, 10_000: time.Second} {
		f, looks := newFolder(nil, nil), make(map[string]look)
		for i := range names {
			looks[strconv.Itoa(i)] = look{}
		}
		if f.shown[new(directory)] = looks; f.rest() != want {
			t.Errorf("%d names: got %v, want %v", names, f.rest(), want)
		}
	}
}
