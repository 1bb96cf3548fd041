package safefs

import "testing"

// Types of files, with the numbers from Microsoft's documentation.
var (
	junction     = windowsType{0x410, 0xa0000003}
	fileLink     = windowsType{0x420, 0xa000000c}
	deduplicated = windowsType{0x620, 0x80000013}
	cloudDir     = windowsType{0x400410, 0x9000601a}
	cloudFile    = windowsType{0x401620, 0x9000601a}
)

func TestWindowsTypes(t *testing.T) {
	for name, c := range map[string]struct {
		of        windowsType
		kind      Kind
		mode      uint32
		cloudOnly bool
	}{
		"file":                      {windowsType{0x20, 0}, File, 0o644, false},
		"read-only file":            {windowsType{0x21, 0}, File, 0o444, false},
		"directory with an icon":    {windowsType{0x11, 0}, Dir, 0o755, false},
		"tag of no reparse point":   {windowsType{0x20, 0xa000000c}, File, 0o644, false},
		"extended attributes":       {windowsType{0x40020, 0}, File, 0o644, false},
		"symbolic link":             {fileLink, Symlink, 0o777, false},
		"junction":                  {junction, Symlink, 0o777, false},
		"link of WSL":               {windowsType{0x420, 0xa000001d}, Symlink, 0o777, false},
		"socket":                    {windowsType{0x420, 0x80000023}, Other, 0o644, false},
		"deduplicated":              {deduplicated, File, 0o644, false},
		"compressed":                {windowsType{0x620, 0x80000017}, File, 0o644, false},
		"OneDrive, downloaded":      {windowsType{0x420, 0x9000601a}, File, 0o644, false},
		"OneDrive, directory":       {cloudDir, Dir, 0o755, false},
		"OneDrive, cloud only":      {cloudFile, File, 0o644, true},
		"OneDrive, disguised":       {windowsType{0x400020, 0}, File, 0o644, true},
		"offline":                   {windowsType{0x1020, 0}, File, 0o644, true},
		"fetched when it is opened": {windowsType{0x40420, 0x9000001c}, File, 0o644, true},
	} {
		if kind, mode, cloud := c.of.kind(), c.of.mode(), c.of.cloudOnly(); kind != c.kind || mode != c.mode || cloud != c.cloudOnly {
			t.Errorf("%s: got %v %o %v, want %v %o %v", name, kind, mode, cloud, c.kind, c.mode, c.cloudOnly)
		}
	}
}
