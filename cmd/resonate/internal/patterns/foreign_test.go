package patterns

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestForeign(t *testing.T) {
	for _, row := range []struct{ files, want string }{
		{"notes", ""},
		{".stignore .stfolder .resonateignore", ""},
		{".stfolder", "DIR was a Syncthing folder: its .stfolder will be sent; to prevent that, first write /.stfolder to DIR/.resonateignore"},
		{".stignore .stversions .stfolder", "DIR was a Syncthing folder: resonate does not read .stignore, so the files that it lists " +
			"will be sent, and so will .stignore, .stversions and .stfolder; to prevent that, first write its patterns in gitignore " +
			"syntax, and /.stignore, /.stversions and /.stfolder, to DIR/.resonateignore"},
	} {
		dir := t.TempDir()
		for name := range strings.FieldsSeq(row.files) {
			if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if got := strings.ReplaceAll(Foreign(dir), dir, "DIR"); got != row.want {
			t.Errorf("with %s: got %q, want %q", row.files, got, row.want)
		}
	}
}
