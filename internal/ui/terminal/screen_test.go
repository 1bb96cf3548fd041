package terminal

import (
	"bytes"
	"fmt"
	"testing"
)

func TestFooterKeepsLogLinesApart(t *testing.T) {
	var out bytes.Buffer
	f := &Screen{out: &out}
	fmt.Fprint(f, "first\n")
	f.Draw("in sync")
	f.Draw("in sync")
	fmt.Fprint(f, "second\n")
	f.Draw("")
	fmt.Fprint(f, "third\n")
	want := "first\n" + eraseLine + "in sync" + eraseLine + "second\nin sync" + eraseLine + "third\n"
	if got := out.String(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
