package tray

import "testing"

func TestEscapeEntry(t *testing.T) {
	for _, test := range []struct{ desktop, text, want string }{
		{"KDE", "my_tax_papers", "my__tax__papers"},
		{"Budgie:GNOME", "my_tax_papers", "my__tax__papers"},
		{"ubuntu:GNOME", "my_tax_papers", "my__tax_papers"},
		{"GNOME", "__init__ x", "___init__ x"},
		{"GNOME", "last_", "last_"},
	} {
		t.Setenv("XDG_CURRENT_DESKTOP", test.desktop)
		if got := escapeEntry(test.text); got != test.want {
			t.Errorf("%s on %s: got %s, want %s", test.text, test.desktop, got, test.want)
		}
	}
}
