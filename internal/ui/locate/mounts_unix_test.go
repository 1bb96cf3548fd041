//go:build unix

package locate

import (
	"slices"
	"testing"
)

func TestLacksDisk(t *testing.T) {
	const fstab = `# <file system> /none ext4 defaults
UUID=1 /                ext4  defaults 0 1
UUID=2 none             swap  sw
UUID=3 /no/my\040backup exfat nofail
/srv   /no/bound        none  bind
`
	places := slices.Concat([]string{"/no/media"}, listed(fstab))
	for _, row := range []struct {
		path, mounted string
		want          bool
	}{
		{"/no/media/usb/docs", "/no/media/usb", false},
		{"/no/media/docs", "/no/media", false},
		{"/no/media/usb/docs", "/", true},
		{"/no/media/usb/docs", "/no", true},
		{"/no/my backup/docs", "/no/my backup", false},
		{"/no/my backup", "/", true},
		{"/no/bound/docs", "/", false},
		{"/none/docs", "/", false},
	} {
		if got := lacksDisk(row.path, row.mounted, places); got != row.want {
			t.Errorf("%s, on the file system at %s: got %v, want %v", row.path, row.mounted, got, row.want)
		}
	}
}
