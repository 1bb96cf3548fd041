package transfer

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestAllowance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &Receiver{allowance: newAllowance()}
		want := func(bytes int64, admitted bool) {
			t.Helper()
			if err := r.admit(new(Job), bytes); (err == nil) != admitted {
				t.Errorf("%d bytes with %.0f left: got %v, want admitted: %v", bytes, r.allowance.Tokens(), err, admitted)
			}
		}
		want(10e6+1, false)
		want(10e6, true)
		want(7e6, false)
		for r.admit(new(Job), meteredFree+1) == nil {
		}
		want(meteredFree, true)
		time.Sleep(time.Hour)
		want(10e6, true)
	})
}
