package ignore

import "testing"

func TestSpellings(t *testing.T) {
	const ignored, synced = "ignored", "synced"
	for _, row := range []struct{ rules, path, want string }{
		{"Vertr\u00e4ge/", "Vertra\u0308ge/f", ignored},
		{"/a\u0308/*o\u0308", "\u00e4/x\u00f6", ignored},
		{"*\n!\u00e4", "a\u0308", synced},
		{"cafe*", "cafe\u0301", ignored},
		{"# note\n\nIcon\r\r\n", "Icon\r", ignored},
		{"M\xfcll", "Mu\u0308ll", ignored},
		{`Private\tax`, "Private/tax/f", ignored},
		{`Private\tax`, "Privatetax", ignored},
		{`.\Private\`, "Private/f", ignored},
		{`a/b\c`, "a/b/c", ignored},
		{`docs\**\*.pdf`, "docs/a/b/c.pdf", ignored},
		{"d\\*\n!d\\keep", "d/keep", synced},
		{`\*`, "f", synced},
		{`*\*`, "d/f", synced},
		{`/d\*`, "d/f", synced},
		{`a\\b`, "a/b", synced},
		{"secrets", "d/Secrets", ignored},
		{"*.KEY", "a.key", ignored},
		{"\u00e4", "A\u0308", ignored},
		{`private\tax`, "Private/Tax", ignored},
		{"!Core\ncore", "Core", ignored},
		{"core\n!Core", "Core", synced},
		{"*.txt\n!A.txt", "a.txt", ignored},
		{"*\n!*.txt\nsecret.txt", "SECRET.txt", ignored},
		{"*.{pem,key}", "A.PEM", ignored},
		{"a.db", "A.DB-wal", ignored},
		{"key[0-9].pem", "KEY1.PEM", ignored},
		{`\[draft]*`, "[Draft] a", ignored},
		{"m?ll", "M\xfcll", ignored},
		{"m???ll", "M\xfcll", synced},
		{"[A-Z]*", "f", synced},
	} {
		file, _ := Read("f", []byte(row.rules))
		if again, _ := Read("f", []byte(file.Text())); !again.Equal(file) {
			t.Errorf("%q: its text %q has other rules", row.rules, file.Text())
		}
		m, got := New(file, func(string) *File { return nil }), synced
		if m.Ignored(row.path, false) {
			got = ignored
		}
		if got != row.want {
			t.Errorf("%q with the rules %q: got %s, want %s", row.path, row.rules, got, row.want)
		}
	}
}
