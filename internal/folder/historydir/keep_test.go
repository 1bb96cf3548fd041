package historydir

import (
	"strings"
	"testing"
	"time"

	"resonate/internal/folder"
)

func TestKeptNames(t *testing.T) {
	at := time.Date(2026, 3, 4, 5, 6, 7, 89000, time.UTC)
	for _, row := range []struct{ path, want string }{
		{"f", folder.HistoryDir + "/f~20260304T050607.000089Z"},
		{"d/e~x", folder.HistoryDir + "/d/e~x~20260304T050607.000089Z"},
	} {
		if got := KeptPath(row.path, at); got != row.want {
			t.Errorf("%s: got %s, want %s", row.path, got, row.want)
		}
	}
	names := make(map[string]bool)
	for _, tail := range []string{"a", "b"} {
		name := strings.TrimPrefix(KeptPath(strings.Repeat("é", 127)+tail, at), folder.HistoryDir+"/")
		if len(name) > 255 {
			t.Errorf("kept name: got %d bytes, want at most 255", len(name))
		}
		names[name] = true
		base, back, ok := parseKept(name)
		if !ok || !back.Equal(at) || KeptName(base) != base {
			t.Errorf("parse %s: got %s, %v, %t", name, base, back, ok)
		}
	}
	if len(names) != 2 {
		t.Error("two long names that differ at the end are kept under one")
	}
	for _, bad := range []string{"", "f", "f~", "f~2026", "~20260304T050607Z"} {
		if _, _, ok := parseKept(bad); ok {
			t.Errorf("parse %q: got a time, want none", bad)
		}
	}
}
