package patterns

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"resonate/internal/folder"
	"resonate/internal/folder/ignore"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
)

// otherTools lists what other sync programs keep at the top of a folder. A name with a slash proves whose directory
// that is.
var otherTools = []struct {
	name  string
	files []string
}{
	{"Syncthing", []string{stignore, ".stversions", ".stfolder"}},
	{"Dropbox", []string{".dropbox", ".dropbox.cache"}},
	{"Resilio Sync", []string{".sync/ID"}},
	{"Google Drive", []string{".tmp.drivedownload", ".tmp.driveupload"}},
	{"Nextcloud", []string{".sync_*.db", ".sync_*.db-shm", ".nextcloudsync.log", ".owncloudsync.log"}},
}

// foreignFiles returns the other programs that have synced dir, and patterns for their files. It returns none if dir
// has met a peer, which may have those files already.
func foreignFiles(dir string) (tools, files []string) {
	text, _ := os.ReadFile(filepath.Join(dir, folder.MarkerPath)) // a new folder has none
	if m, err := folder.ParseMarker(string(text)); err == nil && m.Folder.Shared {
		return nil, nil
	}
	for _, tool := range otherTools {
		for _, pattern := range tool.files {
			if found, _ := fs.Glob(os.DirFS(dir), pattern); len(found) > 0 { // the patterns are well-formed
				top, _, _ := strings.Cut(pattern, "/")
				tools, files = append(tools, tool.name), append(files, "/"+top)
			}
		}
	}
	return slices.Compact(tools), files
}

// importsStignore reports whether dir has a .stignore that the user has not converted.
func importsStignore(dir string) bool {
	return exists(filepath.Join(dir, stignore)) && !exists(filepath.Join(dir, ignore.Name))
}

// WithForeign returns the patterns that a new folder takes over from other sync programs, followed by exclude.
// It fails if one of their files is no valid text.
func WithForeign(dir string, exclude []string) ([]string, error) {
	_, files := foreignFiles(dir)
	if len(files) > 0 && importsStignore(dir) {
		converted, err := fromStignore(os.DirFS(dir))
		if err != nil {
			return nil, failure.New("read Syncthing's patterns in "+display.Name(dir), err, "save that file in UTF-8, and check its lines")
		}
		files = append(converted, files...)
	}
	return append(files, exclude...), nil
}

// Foreign returns a line that tells the user of those patterns, or "".
func Foreign(dir string) string {
	tools, files := foreignFiles(dir)
	if len(files) == 0 {
		return ""
	}
	if importsStignore(dir) {
		files = append(files, "what .stignore lists")
	}
	return display.Name(dir) + " was a " + enumerate(tools) + " folder: this machine ignores " + enumerate(files) +
		"; review the patterns with: resonate ignore"
}

// enumerate joins at least one word as in "a, b and c".
func enumerate(words []string) string {
	last := len(words) - 1
	if last == 0 {
		return words[0]
	}
	return strings.Join(words[:last], ", ") + " and " + words[last]
}
