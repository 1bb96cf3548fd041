package folder

import (
	"fmt"
	"os"
	"strings"
)

// This file reads the small state files that have a line for each path, with the path quoted as in Go.

// ReadPathList scans each line of a file into fields, and then calls found. format is the one that fmt has written the
// line with. A line that does not fit is skipped: a kill may have cut it short. A missing file has no lines.
func ReadPathList(file, format string, found func(), fields ...any) error {
	text, err := os.ReadFile(file)
	for line := range strings.Lines(string(text)) {
		if _, err := fmt.Sscanf(line, format, fields...); err == nil {
			found()
		}
	}
	return IgnoreMissing(err)
}
