package hold

import (
	"testing"

	"resonate/internal/folder/index"
)

func TestEachHoldIsStoredAndExplained(t *testing.T) {
	for reason := index.HeldBurst; reason <= index.HeldLocked; reason++ {
		for _, reverting := range []bool{false, true} {
			h := Hold{Reason: reason, Reverting: reverting, Since: 5}
			var rec index.Record
			h.Store(&rec)
			if got := Stored(rec, nil); got != h {
				t.Errorf("got %+v, want %+v", got, h)
			}
			if h.NeedsUser() && h.Is(Burst|OldCopy) && !rec.Held {
				t.Errorf("%+v: an earlier release would send the change", h)
			}
			if item := h.Describe("f", Deleted, false); item.Cause == "" || item.Remedy == "" || item.Approve == "" || item.Revert == "" {
				t.Errorf("%+v: got %+v, want a cause, a remedy and both effects", h, item)
			}
		}
	}
}

func TestHoldsOfOtherReleases(t *testing.T) {
	for _, row := range []struct {
		name     string
		rec      index.Record
		mismatch index.MismatchKind
		want     Hold
	}{
		{"none", index.Record{Suspect: true}, index.OldFolder, Hold{}},
		{"a burst", index.Record{Held: true}, 0, Hold{Reason: index.HeldBurst}},
		{"a guess", index.Record{Held: true}, index.Recreated, Hold{Reason: index.HeldOldCopy}},
		{"an outdated file", index.Record{Held: true, Suspect: true}, index.OldFolder, Hold{Reason: index.HeldOldCopy, Reverting: true}},
		{"an unknown reason", index.Record{Held: true, Hold: index.Hold{Reason: 99}}, 0, Hold{Reason: index.HeldBurst}},
	} {
		meta := func() index.Meta { return index.Meta{Mismatch: index.Mismatch{Kind: row.mismatch}} }
		if got := Stored(row.rec, meta); got != row.want {
			t.Errorf("%s: got %+v, want %+v", row.name, got, row.want)
		}
	}
}
