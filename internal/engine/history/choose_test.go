package history

import (
	"slices"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder/audit"
	"resonate/merkle"
)

// The history has the contents "x", which was never synced, and then "1". Both have old mtimes.
func TestNoVersionFromAfterTheTime(t *testing.T) {
	start := time.Unix(1e9, 0)
	kept := func(content string, displaced time.Duration) (v version) {
		v.kind, v.HistoryVersion = merkle.File, control.HistoryVersion{Path: "f", File: content, Time: start.Add(displaced), MTime: time.Unix(1, 0)}
		return v
	}
	for name, row := range map[string]struct {
		records string
		at      time.Duration
		want    []string
	}{
		"damage that was reverted":     {"f=1", time.Minute, nil},
		"an edit after the revert":     {"f=1 pause f=2", time.Minute, []string{"1"}},
		"a file that was never synced": {"g=1", time.Minute, nil},
		"a file that was made later":   {"g=0 pause f=1 f=", time.Minute, nil},
		"a file that was deleted then": {"f=0 f= pause f=1 f=", time.Minute, nil},
		"a time before the audit":      {"f=1 pause f=2", -time.Minute, []string{"1"}},
		"the time of a listed version": {"f=1", 10 * time.Minute, []string{"x", "1"}},
	} {
		c := chooser{top: "f", only: pathSetOf("f"), past: replayed(true, row.records), versions: map[string][]version{
			"f": {kept("1", 2*time.Hour), kept("x", 10*time.Minute)},
		}}
		var got []string
		w, ok := c.versionAt("f", start.Add(row.at))
		for _, v := range w.candidates {
			if ok && w.accepts(v, audit.ContentHash{v.File[0]}) {
				got = append(got, v.File)
			}
		}
		if !slices.Equal(got, row.want) {
			t.Errorf("%s: got %q, want %q", name, got, row.want)
		}
	}
}

// This machine was off while an export was written in parts, which a peer has kept.
func TestMissedPartsAreSkipped(t *testing.T) {
	past := replayed(true, "f=1 pause f=3")
	states, peer := past.of("f"), new(client)
	kept := func(file string, from source, written, displaced time.Duration) version {
		at := states[0].since
		return version{kind: merkle.File, from: from, HistoryVersion: control.HistoryVersion{Path: "f", File: file, MTime: at.Add(written), Time: at.Add(displaced)}}
	}
	states[1].own = false
	c := chooser{top: "f", past: past, versions: map[string][]version{
		"f": {kept("1", nil, 0, states[1].since.Sub(states[0].since)), kept("part", peer, time.Minute, 2*time.Minute), kept("1", peer, 0, time.Minute)},
	}}
	for begun, want := range map[int64]string{0: "part", states[0].since.Add(time.Minute).UnixNano(): "1"} {
		if states[1].begun = begun; c.previous("f").candidates[0].File != want {
			t.Errorf("begun at %d: got %+v, want %s", begun, c.previous("f").candidates[0], want)
		}
	}
}

func TestLocksOfGitStayDeleted(t *testing.T) {
	const commit = "f=1 f= pause .git/index.lock=2 .git/index.lock="
	for _, row := range []struct{ top, records, want string }{
		{"", commit, "f"},
		{".git/index.lock", commit, ".git/index.lock"},
		{"", ".git/HEAD=1 .git/refs/heads/main.lock=2 .git/refs/heads/main.lock= .git/HEAD=", ".git/HEAD"},
		{"", "f=1 f= pause .git/shallow.lock=2 .git/shallow.lock=", "f"},
		{"", "site.git/yarn.lock=1 site.git/yarn.lock=", "site.git/yarn.lock"},
	} {
		c := chooser{
			top: row.top, only: pathSetOf(row.top), past: replayed(true, row.records),
			onDisk: func(string) merkle.Kind { return 0 }, ignored: func(string, bool) bool { return false },
		}
		if got := c.latest(); len(got) != 1 || got[0].path != row.want {
			t.Errorf("restore %q after %s: got %+v, want only %s", row.top, row.records, got, row.want)
		}
	}
}
