package reconcile

import (
	"strings"
	"testing"
	"time"
)

func TestEveryReasonIsDescribed(t *testing.T) {
	for r := ForPath; int(r) < len(reasons); r++ {
		if text := reasons[r]; text.keyword == "" || text.text == "" || text.withPath != "" && !strings.Contains(text.withPath, "PATH") {
			t.Errorf("reason %d has the texts %q, want a keyword, a description, and a place for the path", r, text)
		}
	}
}

func TestWaitNamesWhatItWaitsFor(t *testing.T) {
	for _, row := range []struct {
		wait Wait
		want string
	}{
		{Wait{For: ForLock}, "it is waiting for its lock"},
		{Wait{For: ForLock, Peer: "desktop"}, "it is waiting for its lock, which desktop holds"},
		{Wait{For: ForNewFiles, Path: "PATH.tgz"}, "it is deleted when PATH.tgz has arrived, since that may replace it"},
		{
			Wait{For: ForUnsentFiles, Path: "a.tgz", Limit: 89600 * time.Millisecond},
			"its deletion is sent after a.tgz, since that may replace it (at most 1m30s more)",
		},
		{Wait{For: ForRetry, Delay: time.Second}, "the next retry is in 1s"},
		{Wait{For: ForRetry, Delay: time.Second, Cause: "the name is reserved"}, "it waits: the name is reserved"},
	} {
		if got := row.wait.String(); got != row.want {
			t.Errorf("got %q, want %q", got, row.want)
		}
	}
}
