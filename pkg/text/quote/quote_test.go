package quote

import "testing"

func TestPowerShellWord(t *testing.T) {
	for name, want := range map[string]string{
		`C:\Users\me\shared`: `C:\Users\me\shared`,
		`C:\My Files\it's`:   `"C:\My Files\it's"`,
		"me@host:7373":       "me@host:7373",
		"":                   `""`,
		"@list":              `"@list"`,
		"a,b":                `"a,b"`,
		"-a.txt":             `"-a.txt"`,
		"$(calc)`":           "\"`$(calc)``\"",
		"”; calc; “":         "\"`”; calc; `“\"",
		"a\x1bb":             `"a$([char]::ConvertFromUtf32(0x1b))b"`,
	} {
		if got := powerShellWord(name); got != want {
			t.Errorf("%q: got %s, want %s", name, got, want)
		}
	}
}

func TestPathStaysAPath(t *testing.T) {
	for path, want := range map[string]string{
		"a/-b.txt":   "a/-b.txt",
		"/srv/a b":   "'/srv/a b'",
		"-draft.bin": "./-draft.bin",
		"--":         "./--",
		"-my draft":  "'./-my draft'",
		"~/a":        "'./~/a'",
		"=ls":        "./=ls",
		"-a\nb":      `$'./-a\012b'`,
	} {
		if got := POSIXPath(path); got != want {
			t.Errorf("%q: got %s, want %s", path, got, want)
		}
	}
}
