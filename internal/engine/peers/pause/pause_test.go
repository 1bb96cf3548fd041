package pause

import (
	"testing"
	"time"
)

func TestPauseIsWrittenAsItIsRead(t *testing.T) {
	at := time.Date(2026, 11, 2, 3, 4, 5, 678, time.UTC)
	for _, p := range []period{{since: at}, {since: at, until: at.Add(time.Hour)}} {
		if got := parse(p.String(), time.Time{}); got != p {
			t.Errorf("got %v, want %v", got, p)
		}
	}
	if got := parse("", at); got != (period{since: at}) {
		t.Errorf("of an empty file: got %v, want a pause since it was written", got)
	}
}

func FuzzParsePause(f *testing.F) {
	f.Add("since 2026-11-02T03:04:05Z\nuntil 2026-11-02T03:04:05.000000001+01:00\n")
	f.Add("until")
	f.Fuzz(func(t *testing.T, text string) {
		p := parse(text, time.Unix(1, 0))
		if again := parse(p.String(), time.Time{}); !again.since.Equal(p.since) || !again.until.Equal(p.until) {
			t.Errorf("%q: got %v, and %v when it was written again", text, p, again)
		}
	})
}
