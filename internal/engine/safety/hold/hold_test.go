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
			if got := Stored(rec); got != h {
				t.Errorf("got %+v, want %+v", got, h)
			}
			if h.NeedsUser() && h.Is(Burst|OldCopy) && !rec.Held {
				t.Errorf("%+v: check would not see that the change is held", h)
			}
			if item := h.Describe("f", Deleted, false); item.Cause == "" || item.Remedy == "" || item.Approve == "" || item.Revert == "" {
				t.Errorf("%+v: got %+v, want a cause, a remedy and both effects", h, item)
			}
		}
	}
}

func TestHoldWithAnUnknownReasonNeedsApproval(t *testing.T) {
	if got := Stored(index.Record{Held: true, Hold: index.Hold{Reason: 99}}); !got.NeedsUser() {
		t.Errorf("got %+v, want a hold that needs approval", got)
	}
	if got := Stored(index.Record{Suspect: true}); got != (Hold{}) {
		t.Errorf("got %+v for a record that is not held", got)
	}
}
