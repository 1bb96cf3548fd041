package folder

import (
	"fmt"
	"testing"
)

func TestOwnerNames(t *testing.T) {
	var o Owners
	for name, want := range map[string]string{
		"0:0": "0:0", "54321:54322": "54321:54322", o.Name(0, 0): "0:0", o.Name(54321, 54322): "54321:54322",
		"": "", "root": "", "nobody-here:0": "", "0:nobody-here": "", "4294967295:0": "", "0:-1": "", "1:2:3": "",
	} {
		uid, gid, err := o.IDs(name)
		if want == "" {
			if err == nil {
				t.Errorf("IDs(%q) = %d, %d, want an error", name, uid, gid)
			}
			continue
		}
		if got := fmt.Sprintf("%d:%d", uid, gid); err != nil || got != want {
			t.Errorf("IDs(%q) = %s, %v, want %s", name, got, err, want)
		}
	}
}
