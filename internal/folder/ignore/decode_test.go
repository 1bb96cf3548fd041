package ignore

import "testing"

func TestDecode(t *testing.T) {
	for _, row := range []struct {
		name, data, want string
		sure             bool
	}{
		{"empty", "", "", true},
		{"UTF-8", "Büro\nx", "Büro\nx", true},
		{"UTF-8 with a mark", "\xef\xbb\xbfx\r\n", "x\r\n", true},
		{"UTF-16, as PowerShell writes it", "\xff\xfeB\x00\xfc\x00\r\x00\n\x00", "Bü\r\n", true},
		{"the other order", "\xfe\xff\x00B\x00\xfc\x00\r\x00\n", "Bü\r\n", true},
		{"UTF-16 without a mark", "x\x00\n\x00", "x\n", true},
		{"the other order without a mark", "\x00x\x00\n", "x\n", true},
		{"a pair", "\xff\xfe\x3d\xd8\x00\xde", "😀", true},
		{"half of a pair", "\xff\xfex\x00\x3d\xd8", "x=\xd8", false},
		{"carriage returns", "x\r\ry\r", "x\n\ny\n", true},
		{"carriage returns, and a line from elsewhere", "x\ry\rz\n", "x\ny\nz\n", true},
		{"a name that ends in a carriage return", "Icon\r\r\nx\r\n", "Icon\r\r\nx\r\n", true},
		{"a carriage return in a set", "Icon[\r]\na[b\r]\n", "Icon[\r]\na[b\r]\n", true},
		{"an old code page", "B\xfcro\n", "B\xfcro\n", true},
		{"UTF-16 behind ASCII", "a\nb\x00\r\x00\n\x00", "a\nb\r\n", false},
		{"UTF-16 behind ASCII, shifted", "ab\nb\x00\r\x00\n\x00", "ab\nb\r\n", false},
		{"ASCII behind UTF-16", "\xff\xfea\x00\n\x00dist\n", "a\ndist\n", false},
		{"ASCII behind UTF-16, even", "\xff\xfea\x00\n\x00dists\n", "a\ndists\n", false},
	} {
		got, sure := Decode([]byte(row.data))
		if string(got) != row.want || sure != row.sure {
			t.Errorf("%s: got %q, %v, want %q, %v", row.name, got, sure, row.want, row.sure)
		}
	}
}
