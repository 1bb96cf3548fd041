package replica

import "testing"

// A feature with a package of its own keeps its paths there, not in the path table.
func TestPathTableDoesNotGrow(t *testing.T) {
	if flagCount > 35 {
		t.Errorf("the path table has %d flags, want at most 35", flagCount)
	}
}
