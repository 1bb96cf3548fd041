package machine

import (
	"os"
	"strings"
	"testing"
)

func TestChosenName(t *testing.T) {
	h := named(t, "first")
	for text, want := range map[string]string{
		"port = x\n\t'name'='desk' # mine":             "desk",
		"# name = \"old\"\r\nname = \"desk\"\r\n":      "desk",
		"name = 1\nname = \"open\nname.a = \"dotted\"": "",
	} {
		if err := os.WriteFile(h.SettingsPath(), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := h.chosenName(); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func TestNestedSettingsAreNotDecoded(t *testing.T) {
	h := named(t, "first")
	nested := "name" + strings.Repeat(".a", 1000) + " = 1\nname = " + strings.Repeat("{a=", 1000) + "1" + strings.Repeat("}", 1000) + "\n"
	if err := os.WriteFile(h.SettingsPath(), []byte(strings.Repeat(nested, 100)), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := testing.AllocsPerRun(1, func() { h.chosenName() }); got > 1000 {
		t.Errorf("got %v allocations, want a few for each line at most", got)
	}
}
