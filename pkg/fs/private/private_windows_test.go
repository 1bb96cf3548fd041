package private

import (
	"regexp"
	"testing"

	"golang.org/x/sys/windows"
)

// othersCanRead looks for an entry for Everyone, Users or Authenticated Users. Wine adds one for the system.
func othersCanRead(t *testing.T, path string) bool {
	sd, err := windows.GetNamedSecurityInfo(long(path), windows.SE_FILE_OBJECT, windows.DACL_SECURITY_INFORMATION)
	if err != nil {
		t.Fatal(err)
	}
	t.Log(sd)
	return regexp.MustCompile(`;(WD|BU|AU)\)`).MatchString(sd.String())
}
