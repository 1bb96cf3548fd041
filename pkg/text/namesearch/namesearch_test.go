package namesearch

import "testing"

func TestMatches(t *testing.T) {
	for _, test := range []struct {
		search, name string
		want         bool
	}{
		{"zebra", "Zebra.txt", true},
		{"zebra", "zoo.txt", false},
		{"RESUME", "Résumé.pdf", true},
		{"résumé", "Re\u0301sume\u0301.pdf", true},
		{"strasse", "Straße", true},
		{"lodz", "Łódź", true},
		{"istanbul", "İSTANBUL", true},
		{"οδος", "ΟΔΌΣ", true},
		{"写真", "家族の写真.jpg", true},
		{" 2025  tax ", "Tax return 2025", true},
		{"2024 tax", "Tax return 2025", false},
		{"*.pdf", "a.PDF", true},
		{"bad", "\xffBAD\xc3", true},
		{"", "any", true},
	} {
		if got := Parse(test.search).Matches(test.name); got != test.want {
			t.Errorf("%q in %q: got %v, want %v", test.search, test.name, got, test.want)
		}
	}
}

func TestNaturalOrder(t *testing.T) {
	names := []string{".hidden", "0", "2", "010", "99999999999999999999999", "Äpfel", "b.txt", "B 2.txt", "b 10.txt", "Zebra"}
	for i, name := range names[1:] {
		if Key(names[i]) >= Key(name) {
			t.Errorf("%q does not sort before %q", names[i], name)
		}
	}
}
