package folder

import (
	"bytes"
	"testing"
)

func FuzzChoice(f *testing.F) {
	f.Add([]byte("unselect \"\"\nselect \"a/b\\n\"\nsync \"\"\nfree \"c\"\n"))
	f.Add([]byte("free \"../x\"\n"))
	f.Fuzz(func(t *testing.T, text []byte) {
		c, err := parseChoice(text)
		if err != nil {
			return
		}
		again, err := parseChoice(c.text())
		if err != nil || !bytes.Equal(again.text(), c.text()) {
			t.Errorf("%q is read back as %q, %v", c.text(), again.text(), err)
		}
	})
}
