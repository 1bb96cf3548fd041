//go:build !linux || portable

package safefs

import "testing"

// A creation time that programs can set back must not identify a file.
func TestBornIsUnknown(t *testing.T) {
	dir := t.TempDir()
	write(t, dir+"/f", "x")
	if born, err := openTest(t, dir, openBeneath).BirthTime("f"); born != 0 || err != nil {
		t.Errorf("Born = %d, %v, want 0", born, err)
	}
}
