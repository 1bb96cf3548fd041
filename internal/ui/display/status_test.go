package display

import (
	"testing"

	"resonate/internal/control"
)

func TestStatusLine(t *testing.T) {
	quiet := control.Status{State: "in sync", Files: 1234, Bytes: 5 << 20, Peers: []control.Peer{{State: "connected", InSync: true}, {State: "away"}}}
	rows := []struct {
		name   string
		status control.Status
		width  int
		want   string
	}{
		{"quiet", quiet, 80, "in sync with 1 of 2 peers, 1,234 files, 5 MiB"},
		{"alone", control.Status{State: "alone", Files: 1}, 80, "alone, 1 file, 0 B"},
		{"temporary", control.Status{State: "alone", Temporary: true, Restart: []string{"mode"}}, 120,
			"alone, 0 files, 0 B, temporary, restart needed to apply mode (see: resonate status)"},
		{"ignored here", control.Status{State: "alone", Files: 16, NotStored: 10}, 80, "alone, 16 files (10 not stored here), 0 B"},
		{"narrow", quiet, 20, "in sync with 1 of.."},
		{"very narrow", quiet, 3, "in"},
		{"no width at all", quiet, 0, ""},
		{"progress", receiving(), 120, "receiving  [#####---------------]  25%  300 of 1,200 files  1 MiB of 4 MiB  512 KiB/s  6 s left"},
		{"progress with less room", receiving(), 90, "receiving  [##--------]  25%  300 of 1,200 files  1 MiB of 4 MiB  512 KiB/s  6 s left"},
		{"progress with little room", receiving(), 73, "receiving  25%  300 of 1,200 files  1 MiB of 4 MiB  512 KiB/s  6 s left"},
		{"progress without a bar", receiving(), 66, "receiving  25%  1 MiB of 4 MiB  512 KiB/s  6 s left"},
		{"progress of one file", oneFile(1<<30, 4<<30, 100<<20), 80, "receiving  [#####---------------]  25%  1 GiB of 4 GiB  100 MiB/s  31 s left"},
		{"progress of the longest", oneFile(123<<30+9<<27, 1001<<30+9<<27, 11<<20+1<<19), 80,
			"receiving  [-----]  12%  124.1 GiB of 1002.1 GiB  11.5 MiB/s  21 h 43 min left"},
		{"progress without totals", control.Status{Progress: &control.Progress{What: "scan", Files: 7, SecondsLeft: -1}}, 80, "scanning  7 files"},
		{"progress past its end", control.Status{Progress: &control.Progress{What: "scan", Files: 9, FilesTotal: 8}}, 80, "scanning  [####################]  100%  9 of 8 files"},
		{"held and problems", control.Status{State: "held", HeldMore: 2, ProblemsMore: 1}, 120, "held, 0 files, 0 B, 2 held (see: resonate held), 1 not synced (see: resonate status)"},
	}
	for _, row := range rows {
		got := StatusLine(row.status, row.width)
		if got != row.want {
			t.Errorf("%s: got %q, want %q", row.name, got, row.want)
		}
		if len(got) > 0 && len(got) >= row.width {
			t.Errorf("%s: %d cells do not fit into a terminal of %d", row.name, len(got), row.width)
		}
	}
}

// receiving is the status while many files come in.
func receiving() control.Status {
	return control.Status{Progress: &control.Progress{
		What: "receive", Files: 300, FilesTotal: 1200, Bytes: 1 << 20, BytesTotal: 4 << 20,
		BytesPerSecond: 512 << 10, SecondsLeft: 6,
	}}
}

// oneFile is the status while a single file comes in.
func oneFile(bytes, total int64, rate float64) control.Status {
	return control.Status{Progress: &control.Progress{
		What: "receive", FilesTotal: 1, Bytes: bytes, BytesTotal: total, BytesPerSecond: rate, SecondsLeft: float64(total-bytes) / rate,
	}}
}
