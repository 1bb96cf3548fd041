package recovery

import "testing"

func TestBootIDRepeatsOnlyIfTheSystemHasOne(t *testing.T) {
	first, second := BootID(), BootID()
	if first == "" || (first == second) != (systemID() != "") {
		t.Errorf("got %q and %q, while the system's ID is %q", first, second, systemID())
	}
}
