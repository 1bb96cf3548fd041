//go:build !portable

package safefs

import (
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

// TestOwnDirInheritsNothing fills a directory with a default ACL, and one without.
func TestOwnDirInheritsNothing(t *testing.T) {
	eachOpener(t, func(t *testing.T, r *Root, dir string) {
		withXattrs(t, dir)
		must(t, os.Mkdir(dir+"/bare", 0o700))
		must(t, os.Mkdir(dir+"/acl", 0o700))
		must(t, unix.Setxattr(dir+"/acl", XattrDefaultACL, acl(7), 0))
		for _, path := range []string{"bare", "acl"} {
			d, err := r.OpenOwnDir(path)
			must(t, err)
			file, err := d.WriteFile("t", path+"/f", []byte("abc"), 0o666, 1e18)
			must(t, err)
			own, err := d.Finish("t", 0o751, 2e18)
			must(t, err)
			d.Close()
			if file.Mode != 0o666 || file.Size != 3 || file.MTime != 1e18 || own.Mode != 0o751 || own.MTime != 2e18 {
				t.Errorf("%s: file %+v, directory %+v", path, file, own)
			}
			for at, reported := range map[string]Info{path: own, path + "/f": file} {
				there, err := r.Lstat(at)
				must(t, err)
				if list, _, err := r.Xattrs(at); there != reported || list != nil || err != nil {
					t.Errorf("%s: is %+v with %v, %v, want %+v without attributes", at, there, list, err, reported)
				}
			}
		}
	})
}
