package importer

import "os"

// isMarked reports whether a path has the alternate data stream with which a user has Dropbox ignore it.
func isMarked(path string) bool {
	_, err := os.Stat(path + ":com.dropbox.ignored")
	return err == nil
}
