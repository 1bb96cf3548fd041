package runner

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"resonate/internal/control"
)

func TestArrivalsAreLimited(t *testing.T) {
	var out strings.Builder
	a := arrivals{log: slog.New(slog.NewTextHandler(&out, nil))}
	now, peer := time.Now(), &control.NodeName{Name: "desktop"}
	_ = a.note(control.Event{Time: now, Kind: "published", Path: "own"})
	_ = a.note(control.Event{Time: now, Kind: "applied", Path: "equal", Peer: peer, Equal: true})
	for range 1000 {
		_ = a.note(control.Event{Time: now, Kind: "applied", Path: "f", Peer: peer})
	}
	_ = a.note(control.Event{Time: now.Add(arrivalWindow), Kind: "applied", Path: "g", What: "deleted", Peer: peer})
	for text, want := range map[string]int{
		"\n": arrivalLines + 2, "msg=received path=f from=desktop": arrivalLines, "more changes": 1, `a deletion" path=g`: 1,
	} {
		if got := strings.Count(out.String(), text); got != want {
			t.Errorf("got %q %d times, want %d", text, got, want)
		}
	}
}
