package node

import "testing"

func TestLocalAddressOfADriveOrShare(t *testing.T) {
	for dir, want := range map[string]string{`E:\my files`: "file:///E:/my%20files", `\\nas\share\x`: "file:////nas/share/x"} {
		addr := LocalAddress(dir)
		if back, err := LocalPath(addr); addr != want || back != dir || err != nil {
			t.Errorf("%s has the address %s, and that the path %s, %v; want %s", dir, addr, back, err, want)
		}
	}
}
