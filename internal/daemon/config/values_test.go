package config

import (
	"testing"
	"time"

	"resonate/internal/ui/display"
)

func TestParseDuration(t *testing.T) {
	rows := []struct {
		in   string
		want time.Duration
		ok   bool
	}{
		{"90s", 90 * time.Second, true}, {"7d", 7 * display.Day, true}, {"1.5d", 36 * time.Hour, true}, {"1d12h", 36 * time.Hour, true},
		{"0", 0, true}, {"2h30m", 150 * time.Minute, true}, {"d", 0, false}, {"7", 0, false}, {"", 0, false}, {"1e300d", 0, false}, {"-1d", 0, false}, {"NaNd", 0, false},
	}
	for _, row := range rows {
		got, err := parseDuration(row.in)
		if (err == nil) != row.ok || got != row.want {
			t.Errorf("%q: got %v, %v; want %v, ok %v", row.in, got, err, row.want, row.ok)
		}
	}
}

func TestSessionLength(t *testing.T) {
	rows := map[string]bool{"5s": true, "30s": true, "10m": true, "4.9s": false, "10m1s": false, "0": false, "-30s": false, "1d": false, "30": false, "": false}
	for in, want := range rows {
		var got sessionLength
		if err := got.Set(in); (err == nil) != want || want && got.String() != in {
			t.Errorf("%q: got %v, %v; want ok %v", in, got.String(), err, want)
		}
	}
}

func TestScanInterval(t *testing.T) {
	for in, want := range map[string]bool{"10s": true, "1d": true, "off": true, "9s": false, "0": false, "-1h": false, "never": false} {
		var got scanInterval
		if err := got.Set(in); (err == nil) != want || want && got.String() != in {
			t.Errorf("%q: got %v, %v; want ok %v", in, got.String(), err, want)
		}
	}
}

func TestFormatDurationIsReadBack(t *testing.T) {
	for _, want := range []string{"30d", "1m", "1h", "1h30m", "90ms", "20s", "10m", "10h"} {
		d, err := parseDuration(want)
		if got := display.Duration(d); err != nil || got != want {
			t.Errorf("%q: got %q, %v", want, got, err)
		}
	}
}

func TestSize(t *testing.T) {
	rows := map[string]size{"10GiB": 10 << 30, "500MB": 500e6, "1.5 KiB": 1536, "0": 0, "7": 7, "2k": -1, "-1": -1, "9000000TiB": -1, "": -1, "GiB": -1, "NaN": -1}
	for in, want := range rows {
		var got size
		if err := got.Set(in); err != nil {
			got = -1
		}
		if got != want {
			t.Errorf("%q: got %d, want %d", in, got, want)
		}
	}
}

func TestBurst(t *testing.T) {
	rows := []struct {
		in   string
		want burst
		ok   bool
	}{
		{"100/50%", burst{Files: 100, Share: 0.5}, true}, {"0/0%", burst{}, true}, {"off", burst{Off: true}, true}, {"5/12.5%", burst{Files: 5, Share: 0.125}, true},
		{"100", burst{}, false}, {"100/50", burst{}, false}, {"-1/50%", burst{}, false}, {"1/101%", burst{}, false}, {"1/NaN%", burst{}, false},
	}
	for _, row := range rows {
		var got burst
		err := got.Set(row.in)
		if (err == nil) != row.ok || got != row.want {
			t.Errorf("%q: got %+v, %v; want %+v, ok %v", row.in, got, err, row.want, row.ok)
		}
		if row.ok && got.String() != row.in {
			t.Errorf("%q is written %q", row.in, got.String())
		}
	}
}

func TestCheckAddress(t *testing.T) {
	rows := map[string]bool{
		"localhost:1": true, "10.0.0.1:7373": true, "[::1]:65535": true, "[fe80::1%eth0]:1": true,
		"localhost": false, ":1": false, "h:": false, "h:0": false, "h:65536": false, "h:http": false, "::1:1": false, "u@h:1": false, "": false,
	}
	for in, want := range rows {
		if err := CheckAddress(in); (err == nil) != want {
			t.Errorf("%q: got %v, want ok %v", in, err, want)
		}
	}
}

func TestParseTime(t *testing.T) {
	zone := time.FixedZone("X", 2*3600)
	now := time.Date(2026, 11, 2, 12, 0, 0, 0, zone)
	rows := map[string]time.Time{
		"":                     {},
		"2026-01-02T15:04:05Z": time.Date(2026, 1, 2, 15, 4, 5, 0, time.UTC),
		"2026-01-02 15:04:05":  time.Date(2026, 1, 2, 15, 4, 5, 0, zone),
		"2026-01-02 15:04":     time.Date(2026, 1, 2, 15, 4, 0, 0, zone),
		"2026-01-02":           time.Date(2026, 1, 2, 0, 0, 0, 0, zone),
		"2h":                   now.Add(-2 * time.Hour),
		"7d":                   now.Add(-7 * display.Day),
	}
	for in, want := range rows {
		if got, err := ParseTime(in, now); err != nil || !got.Equal(want) {
			t.Errorf("%q: got %v, %v; want %v", in, got, err, want)
		}
	}
	for _, in := range []string{"noon", "-2h", "2026-13-01"} {
		if got, err := ParseTime(in, now); err == nil {
			t.Errorf("%q: got %v, want an error", in, got)
		}
	}
}

func TestSiteName(t *testing.T) {
	t.Parallel()
	for name, ok := range map[string]bool{"berlin": true, "Büro-2": true, "": false, "two words": false, "a\x1b[2J": false, string(make([]byte, maxSite+1)): false} {
		if err := new(siteName).Set(name); (err == nil) != ok {
			t.Errorf("%q: %v", name, err)
		}
	}
}

func TestRates(t *testing.T) {
	for text, want := range map[string]int64{"2 MB/s": 2e6, "2MB": 2e6, " 512 KiB /s": 512 << 10, "500": 500, "0": 0, "/s": -1, "2 MB/h": -1} {
		var got rate
		if err := got.Set(text); err == nil && int64(got) != want || err != nil && want >= 0 {
			t.Errorf("%q: got %d, %v, want %d", text, got, err, want)
		}
	}
}
