package folder

import (
	"fmt"
	"regexp"
	"strings"

	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// RemoveTree removes a temporary directory with all its contents. None of them may ever have been visible in the
// folder.
func (fo *Folder) RemoveTree(dir string) error {
	info, err := fo.Root.Lstat(dir)
	if err != nil {
		return err
	}
	if info.Mode&0o700 != 0o700 {
		if err := fo.Root.Chmod("build.chmod", dir, 0o700); err != nil {
			return err
		}
	}
	stats, err := fo.Root.StatDir(dir)
	if err != nil {
		return err
	}
	for _, s := range stats {
		path := merkle.Join(dir, s.Name)
		switch {
		case s.Err != nil:
			err = s.Err
		case s.Info.Kind == safefs.Dir:
			err = fo.RemoveTree(path)
		default:
			err = fo.Root.Remove("build.remove", path)
		}
		if err != nil {
			return err
		}
	}
	return fo.Root.RemoveDir("build.remove", dir)
}

// Partial ends the name of a temporary file that is still being written, or waits to be put in place. Such a file was
// never swapped into the folder, so no user has written to it. Only a file without this ending may displace another.
const Partial = ".part"

// StagedDir has the complete uploads of devices that still await their final names.
const StagedDir = StateDir + "/staged"

// besidePrefix begins the names of temporary files that are created beside their destinations. They are resonate's own
// (private.go), and use Partial like other temporary files.
const besidePrefix = StateDir + "-tmp-"

// IsBeside reports whether a path names a temporary file outside TmpDir: see TempIn.
func IsBeside(path string) bool {
	i := strings.LastIndexByte(path, '/') + 1
	rest, is := strings.CutPrefix(path[i:], besidePrefix)
	return is && besideName.MatchString(rest)
}

// besideName is what follows besidePrefix: see TempName.
var besideName = regexp.MustCompile(`^[0-9a-f]{8}-[0-9]+(\.part)*$`)

// TempName returns the path of a new temporary file.
func (fo *Folder) TempName() string { return fmt.Sprintf("%s/%x-%d", TmpDir, fo.run, fo.temps.Add(1)) }

// TempIn returns the path of a new temporary file in dir. It is for directories that no file can be renamed into.
func (fo *Folder) TempIn(dir string) string {
	return merkle.Join(dir, besidePrefix+fo.TempName()[len(TmpDir)+1:])
}

// OfThisRun reports whether a name comes from TempIn of this run.
func (fo *Folder) OfThisRun(name string) bool {
	return strings.HasPrefix(name, fmt.Sprintf("%s%x", besidePrefix, fo.run))
}
