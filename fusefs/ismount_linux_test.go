package fusefs

import "testing"

func TestDeepestMountDecidesTheFileSystemType(t *testing.T) {
	const table = "22 1 8:1 / / rw - ext4 /dev/sda1 rw\n" +
		"40 22 0:40 / /home/a/my\\040shared rw,nosuid shared:1 - fuse.resonate resonate rw\n" +
		"41 22 0:41 / /home/a/over rw - fuse.resonate resonate rw\n42 22 0:42 / /home/a/over rw - tmpfs none rw\n"
	for dir, want := range map[string]string{
		"/home/a": "ext4", "/home/a/my shared": "fuse.resonate", "/home/a/my shared/docs": "fuse.resonate", "/home/a/my shared2": "ext4",
		"/home/a/over": "tmpfs",
	} {
		if got, _ := mountAt(table, dir); got != want {
			t.Errorf("%s: got %s, want %s", dir, got, want)
		}
	}
}
