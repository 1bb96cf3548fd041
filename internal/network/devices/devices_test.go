package devices

import (
	"os"
	"strings"
	"testing"

	"resonate/internal/folder/statefile"
)

func TestDamagedLoginIsListedWithARemedy(t *testing.T) {
	l := Login{Name: "phone", State: t.TempDir()}
	if err := os.MkdirAll(l.Dir(), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := statefile.DeviceLogin.Write(l.Dir(), []byte("{garbage")); err != nil {
		t.Fatal(err)
	}
	all := Of(l.State)
	if len(all) != 1 || !strings.Contains(all[0].Describe().Problem, "add it again") {
		t.Errorf("got %+v, want one device with a problem and its remedy", all)
	}
}
