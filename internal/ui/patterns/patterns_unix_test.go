//go:build unix

package patterns

import (
	"os"
	"path/filepath"
	"testing"
)

func TestFromOperand(t *testing.T) {
	outside := t.TempDir()
	top := filepath.Join(outside, "top")
	for _, dir := range []string{"sub/src", "a[1]/b*", "end "} {
		if err := os.MkdirAll(filepath.Join(top, dir), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	const refused = "refused"
	for _, row := range []struct{ in, operand, want string }{
		{"sub", "*.log", "*.log"},
		{"sub", "build/", "build/"},
		{"sub", "/build/out", "/build/out"},
		{"sub", "**/cache", "**/cache"},
		{".", "src/f1", "src/f1"},
		{"..", "src/f1", "src/f1"},
		{".", "./private", "/private"},
		{".", "!./private/", "!/private/"},
		{"sub", "src/f1", "/sub/src/f1"},
		{"sub", "./*.o", "/sub/*.o"},
		{"sub", ".", "/sub"},
		{"sub/src", "../../x", "/x"},
		{"..", "top/x", "/x"},
		{"..", top + "/secret", "/secret"},
		{"a[1]", "./*.o", `/a\[1]/*.o`},
		{"a[1]", "./b*", `/a\[1]/b\*`},
		{".", "./end ", `/end\ `},
		{".", ".", refused},
		{".", top, refused},
		{".", "../other", refused},
	} {
		t.Chdir(filepath.Join(top, row.in))
		got, err := FromOperand(top, row.operand)
		if err != nil {
			got = refused
		}
		if got != row.want {
			t.Errorf("%q in %s: got %q (%v), want %q", row.operand, row.in, got, err, row.want)
		}
	}
	if !Outside(top, outside) || Outside(top, "/tmp") || Outside(top, "/sub/src") {
		t.Error("Outside: want true only for the path of another directory")
	}
}
