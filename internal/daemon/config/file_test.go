package config

import (
	"errors"
	"strings"
	"testing"
)

// configured reads a configuration of the given text, as a daemon with these arguments and variables would.
func configured(args string, env map[string]string, text string) (*Settings, []Problem, error) {
	s := New()
	get := func(name string) string { return env[name] }
	if err := errors.Join(s.Flags.Parse(strings.Fields(args)), FromVariables(s.Flags, get)); err != nil {
		return nil, nil, err
	}
	s.NoteOrigins(get)
	return s, s.parse("/x.toml", text, "/home/u"), nil
}

func TestSizeIsWrittenExactly(t *testing.T) {
	for _, n := range []size{0, 1, 1023, 1 << 10, 1500, 1_500_000, 10 << 30, 1<<40 + 1, 5e9, 1<<62 + 1} {
		var got size
		if err := got.Set(n.String()); n < 1<<53 && (err != nil || got != n) {
			t.Errorf("%d is written %s and read %d, %v", n, n.String(), got, err)
		}
	}
	if n := size(10 << 30); n.String() != "10GiB" {
		t.Errorf("10 GiB is written %s", n.String())
	}
}

// FuzzConfig parses any bytes as a configuration. Each error has a cause, and a valid file survives a round trip.
func FuzzConfig(f *testing.F) {
	for _, seed := range []string{"dir = \"~/a\"\nport = 1", "peer = [\"a:1\"]", "a.b = 1", "[[x]]\ny = {z = 1}", "port = 1e9", "\"\" = 1", "hold = \"off\"", "\xff"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		s, problems, err := configured("", nil, text)
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range problems {
			if p.Cause == "" {
				t.Errorf("a problem without a cause: %+v", p)
			}
		}
		if len(problems) > 0 {
			return
		}
		shown := Render(Listing{File: "/x.toml", Settings: s.Describe()})
		if _, problems, err := configured("", nil, shown); err != nil || len(problems) > 0 {
			t.Errorf("not read back: %v %v\n%s", err, problems, shown)
		}
	})
}
