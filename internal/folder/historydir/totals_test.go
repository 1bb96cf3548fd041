package historydir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"resonate/internal/folder/statefile"
	"resonate/pkg/encoding/wire"
)

// restarted closes the folder, calls meanwhile, and claims it again.
func (h testHistory) restarted(meanwhile func()) testHistory {
	h.t.Helper()
	h.Close()
	h.folder.Close()
	meanwhile()
	return testHistory{openForTest(h.t, h.options), h.options, h.t}
}

func (h testHistory) must(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

// displace moves a new file to the history.
func (h testHistory) displace(p string) {
	h.t.Helper()
	temp := h.folder.TempName()
	h.must(errors.Join(os.WriteFile(filepath.Join(h.root.Name(), temp), []byte("x"), 0o600), h.Keep(temp, p)))
}

// wantRightTotals compares what Use knows with a walk.
func (h testHistory) wantRightTotals(when string, versions int) {
	h.t.Helper()
	got, err := h.Totals.Use(h.t.Context())
	want, walkErr := h.Totals.Measure(h.t.Context())
	if err := errors.Join(err, walkErr); err != nil || got != want || got.Versions != versions {
		h.t.Errorf("%s: got %+v, %v, want %d versions: %+v", when, got, err, versions, want)
	}
}

func TestTotalsFollowTheHistory(t *testing.T) {
	h, now := newTestHistory(t), time.Now()
	h.wantRightTotals("at first", 0)
	const many = 2 * fewInodes
	for i := range many {
		h.put(fmt.Sprint("mail/", i), now.Add(-time.Duration(i+1)*time.Hour), 1)
	}
	letter := h.put("a/b/letter", now.Add(-time.Minute), 1)
	h.wantRightTotals("after additions by hand", many+1)
	h.displace("mail/new")
	h.displace("mail/sent/one")
	h.displace("a/b/letter")
	h.wantRightTotals("after additions", many+4)
	h.displace("mail/last")
	h = h.restarted(func() {})
	h.wantRightTotals("after a stop", many+5)
	h = h.restarted(func() { h.must(os.Remove(letter)) })
	h.wantRightTotals("after a removal during a stop", many+4)
	h = h.restarted(func() { h.must(os.Truncate(statefile.HistoryTotals.Path(h.folder.State), 50)) })
	h.wantRightTotals("with a damaged file", many+4)
	h.must(h.Trim(t.Context(), now, 100*time.Hour+time.Minute, 0))
	h.wantRightTotals("after a trim", 104)
	h.must(os.RemoveAll(filepath.Join(h.root.Name(), MirrorPath("mail"))))
	h.wantRightTotals("after a removal by hand", 1)
}

func TestWrongTotalDropsNothing(t *testing.T) {
	h, now := newTestHistory(t), time.Now()
	for i := range fewInodes {
		h.put(fmt.Sprint(i), now.Add(-time.Hour), 0)
	}
	film := h.put("film", now.Add(-time.Minute), 4<<20)
	before, err := h.Totals.Measure(h.t.Context())
	h.must(errors.Join(err, os.Truncate(film, 0))) // which leaves the times of the directory as they are
	if use, err := h.Totals.check(t.Context()); err != nil || use != before {
		t.Fatalf("got %+v, %v, want the wrong total %+v", use, err, before)
	}
	h.must(h.Trim(t.Context(), now, 0, before.Bytes-1<<20))
	h.wantRightTotals("after a trim", fewInodes+1)
}

func TestLargeHistoryIsTrimmedInSteps(t *testing.T) {
	now := time.Now()
	large := Usage{Bytes: 2100, Inodes: 10, Versions: manyVersions + 1, Oldest: now.Add(-101 * time.Hour)}
	small := large
	small.Versions--
	if !small.Exceeds(now, 100*time.Hour, 0) || large.Exceeds(now, 100*time.Hour, 0) || !large.Exceeds(now, 96*time.Hour, 0) {
		t.Error("want only the large history to wait for a twentieth of the age")
	}
	need := Space{Bytes: 100}
	if got, want := []Space{small.withMargin(need), large.withMargin(need)}, []Space{need, {Bytes: 200}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestDropChoiceKeepsOnlyWhatItNeeds(t *testing.T) {
	now := time.Now()
	c := dropChoice{now: now, need: Space{Bytes: 3}, may: func(stored) bool { return true }, most: 100}
	for i := range 50 {
		v := stored{space: Space{Bytes: 1}}
		v.Path, v.Time = fmt.Sprint(i*7%50), now.Add(-time.Duration(i*7%50)*time.Hour)
		if c.consider([]stored{v}); len(c.taken) > 3 {
			t.Fatalf("it remembers %d versions, want 3", len(c.taken))
		}
	}
	var got []string
	for _, v := range c.chosen() {
		got = append(got, v.Path)
	}
	if want := []string{"49", "48", "47"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestLastKept(t *testing.T) {
	h, now := newTestHistory(t), time.Now().Truncate(time.Second)
	for i, p := range []string{"a/present", "b/1", "a/2", "b/1", "3", "a/4"} {
		h.put(p, now.Add(-time.Duration(i)*time.Hour), 0)
	}
	h.must(os.MkdirAll(filepath.Join(h.root.Name(), "a/present"), 0o700))
	for _, row := range []struct {
		top    string
		absent bool
		want   []string
		cut    time.Time
	}{
		{"", false, []string{"a/present", "b/1"}, now.Add(-2 * time.Hour)},
		{"", true, []string{"a/2", "b/1"}, now.Add(-4 * time.Hour)},
		{"a", true, []string{"a/2", "a/4"}, time.Time{}},
	} {
		got, cut, err := h.LastKept(t.Context(), row.top, 2, row.absent)
		if err != nil || !slices.Equal(got, row.want) || !cut.Equal(row.cut) {
			t.Errorf("%+v: got %q, %v, %v", row, got, cut, err)
		}
	}
}

func FuzzTotals(f *testing.F) {
	f.Add(wire.Append(nil, totalsFields(&[]mirrorTotals{{}, {dir: "a/b", entries: 2, linked: []linkedFile{{inode: 1}}}})))
	f.Fuzz(func(t *testing.T, b []byte) {
		var list, again []mirrorTotals
		if totalsFormat.Decode(b, totalsFields(&list)) != nil {
			return
		}
		if _ = totalsFormat.Decode(wire.Append(nil, totalsFields(&list)), totalsFields(&again)); len(again) != len(list) {
			t.Errorf("got %d mirrors, want %d", len(again), len(list))
		}
	})
}
