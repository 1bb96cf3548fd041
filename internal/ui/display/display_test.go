package display

import (
	"testing"
	"time"
)

func TestBytes(t *testing.T) {
	rows := map[int64]string{0: "0 B", 1023: "1023 B", 1024: "1 KiB", 1536: "1.5 KiB", 1<<20 - 1: "1 MiB", 10 << 30: "10 GiB", 1<<63 - 1: "8 EiB"}
	for n, want := range rows {
		if got := Bytes(n); got != want {
			t.Errorf("%d: got %q, want %q", n, got, want)
		}
	}
}

func TestSpan(t *testing.T) {
	rows := map[time.Duration]string{
		-time.Second: "0 ms", 20 * time.Millisecond: "20 ms", 59 * time.Second: "59 s", 61 * time.Second: "1 min 1 s",
		3*time.Hour + 2*time.Minute: "3 h 2 min", 50 * time.Hour: "2 d 2 h",
	}
	for d, want := range rows {
		if got := Span(d); got != want {
			t.Errorf("%v: got %q, want %q", d, got, want)
		}
	}
}

func TestNumber(t *testing.T) {
	for n, want := range map[int]string{0: "0", 999: "999", 1000: "1,000", 1234567: "1,234,567"} {
		if got := Number(n); got != want {
			t.Errorf("%d: got %q, want %q", n, got, want)
		}
	}
}

func TestName(t *testing.T) {
	rows := map[string]string{"a b.txt": "a b.txt", "ü": "ü", "": `""`, "a\nb": `"a\nb"`, "\x1b[2J": `"\x1b[2J"`, "x\xff": `"x\xff"`, " a": `" a"`, "a\u202eb": `"a\u202eb"`}
	for in, want := range rows {
		if got := Name(in); got != want {
			t.Errorf("%q: got %s, want %s", in, got, want)
		}
	}
}

func TestLines(t *testing.T) {
	const in, want = "a\tü\r\n\x1b[2J\rb\u009b\xff\n", "a\tü\n" + `\033[2J\015b\302\233\377` + "\n"
	if got := Lines(in); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
