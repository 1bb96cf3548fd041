// Package safety marks the checks of a test that must never fail, however slow the machine is: that no data is lost,
// that a lock has one holder, and that a program gets no unexpected errno.
//
// Other failures in real time may be chance, so the gate runs their tests again (internal/test/retest). After a
// failure that is reported here, it stops at once.
package safety

import (
	"fmt"
	"testing"
)

// Mark begins the message of each such failure.
const Mark = "SAFETY CHECK FAILED: "

// Errorf is t.Errorf for such a check.
func Errorf(t testing.TB, format string, args ...any) {
	t.Helper()
	t.Error(Mark + fmt.Sprintf(format, args...))
}

// Fatalf is t.Fatalf for such a check.
func Fatalf(t testing.TB, format string, args ...any) {
	t.Helper()
	t.Fatal(Mark + fmt.Sprintf(format, args...))
}
