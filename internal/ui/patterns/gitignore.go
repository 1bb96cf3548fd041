package patterns

import (
	"os"
	"path/filepath"

	"resonate/internal/folder"
	"resonate/internal/folder/ignore"
	"resonate/internal/folder/ignore/gitignore"
	"resonate/internal/ui/display"
	"resonate/pkg/appfiles/gitrepo"
)

// maxSearched is in how many directories UnusedGitignore looks, the shallowest first. A start waits for it.
const maxSearched = 200

// UnusedGitignore returns a line that tells the user of a .gitignore in the folder top that does not count, or "".
func UnusedGitignore(top string) string {
	dirs := []string{top}
	for i := 0; i < min(len(dirs), maxSearched); i++ {
		if includesGit(dirs[i]) {
			continue
		}
		entries, _ := os.ReadDir(dirs[i]) // the scan reports one that cannot be read
		for _, e := range entries {
			switch name := e.Name(); {
			case name == ignore.GitName:
				return "the files that " + display.Name(filepath.Join(dirs[i], name)) + ` lists are synced too; to leave them out, add the line "` +
					ignore.IncludeGit + `" to ` + display.Name(filepath.Join(top, ignore.Name))
			case e.IsDir() && name != folder.StateDir && name != gitrepo.DirName:
				dirs = append(dirs, filepath.Join(dirs[i], name))
			}
		}
	}
	return ""
}

func includesGit(dir string) bool {
	path := filepath.Join(dir, ignore.Name)
	if info, err := os.Lstat(path); err != nil || !info.Mode().IsRegular() || info.Size() > ignore.MaxSize {
		return false
	}
	text, _ := os.ReadFile(path) // status reports the faults of a rule file
	file, _ := ignore.Read(ignore.Name, text)
	return gitignore.IncludedBy(file)
}
