package winfs

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestRetry(t *testing.T) {
	clear(held.at)
	synctest.Test(t, func(t *testing.T) {
		busy, broken := errors.New("busy"), errors.New("broken")
		want := func(name string, failure error, waited time.Duration) {
			t.Helper()
			begun := time.Now()
			err := Retry(name, func(err error) bool { return err == busy }, func() error { return failure })
			if err != failure || time.Since(begun) != waited {
				t.Errorf("%s: got %v after %v, want %v after %v", name, err, time.Since(begun), failure, waited)
			}
		}
		want("a", nil, 0)
		want("a", broken, 0)
		want("a", busy, 2*time.Second)
		want("a", busy, shortTimeout)
		want("b", busy, 2*time.Second)
		time.Sleep(memory)
		want("a", busy, 2*time.Second)
	})
}
