package moves

import "testing"

func TestKeepsNothing(t *testing.T) {
	for _, c := range []struct {
		before, after string
		want          bool
	}{
		{"a\nb\n", "c\nd\n", true},
		{"a\n\nb\n", "c\n\nd\n", true},
		{"a x\nb\n", "a y\n", true},
		{"a\nb\n", "c\r\n  b\r\n", false},
		{"met the bank\n", "buy milk\n", true},
		{"debug = off\n", "debug = on\n", false},
		{"one\n", "two\n", false},
	} {
		if got := KeepsNothing([]byte(c.before), []byte(c.after)); got != c.want {
			t.Errorf("%q to %q: got %v, want %v", c.before, c.after, got, c.want)
		}
	}
}
