package runner

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"resonate/internal/control"
)

func TestArrivalsAreLimited(t *testing.T) {
	var out strings.Builder
	a := arrivals{log: slog.New(slog.NewTextHandler(&out, nil))}
	synctest.Test(t, func(t *testing.T) {
		var feed control.Feed
		go a.run(t.Context(), feed.Listen)
		send := func(e control.Event) {
			synctest.Wait()
			e.Time, e.Peer = time.Now(), &control.NodeName{Name: "desktop"}
			feed.Publish(e)
			synctest.Wait()
		}
		send(control.Event{Kind: "applied", Path: "equal", Equal: true})
		for range 100 {
			send(control.Event{Kind: "applied", Path: "f"})
		}
		if feed.HasListeners() {
			t.Error("events are still built for a full window")
		}
		time.Sleep(arrivalWindow)
		send(control.Event{Kind: "applied", Path: "g", What: "deleted"})
	})
	for text, want := range map[string]int{
		"\n": arrivalLines + 2, "msg=received path=f from=desktop": arrivalLines, "more changes": 1, `a deletion" path=g`: 1,
	} {
		if got := strings.Count(out.String(), text); got != want {
			t.Errorf("got %q %d times, want %d", text, got, want)
		}
	}
}
