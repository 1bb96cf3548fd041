package runner

import (
	"path/filepath"
	"strings"
	"testing"

	"resonate/internal/folder/statefile"
)

// A damaged record must not make another directory that of the tokens, such as the current one.
func TestDamagedKeysDirIsRefused(t *testing.T) {
	state, file := t.TempDir(), statefile.HTTPKeys
	whole := filepath.Join(state, "other", ".resonate")
	for _, text := range []string{whole + "\n", "", whole[:len(whole)-4], "garbage\n"} {
		if err := file.Write(state, []byte(text)); err != nil {
			t.Fatal(err)
		}
		got, err := KeysDir(state)
		refused := err != nil && strings.Contains(err.Error(), file.Path(state)) && strings.Contains(err.Error(), file.Remedy)
		if intact := text == whole+"\n"; intact && got != whole || intact == refused {
			t.Errorf("with %q: got %q and %v", text, got, err)
		}
	}
}
