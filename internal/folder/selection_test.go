package folder

import (
	"bytes"
	"testing"
)

func FuzzChoice(f *testing.F) {
	f.Add([]byte("unselect \"\"\nselect \"a/b\\n\"\nskip \"\"\nsync \"a\"\nfree \"c\"\n"))
	f.Add([]byte("free \"../x\"\n"))
	f.Fuzz(func(t *testing.T, text []byte) {
		c, _, err := parseChoice(text)
		if err != nil {
			return
		}
		again, _, err := parseChoice(c.text())
		if err != nil || !bytes.Equal(again.text(), c.text()) {
			t.Errorf("%q is read back as %q, %v", c.text(), again.text(), err)
		}
	})
}
