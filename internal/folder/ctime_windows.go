package folder

import "io/fs"

// ctimeOf reports that the time of a file's last change is unknown: on Windows, an fs.FileInfo does not have it.
func ctimeOf(fs.FileInfo) (ctime int64, links uint64, known bool) { return 0, 0, false }
