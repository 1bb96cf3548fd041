package backupguard

import (
	"fmt"
	"os"
	"path/filepath"

	"resonate/internal/folder"
	"resonate/pkg/fs/durable"
)

// A folder that is moved to another disk while it runs becomes an old copy: the state has the deletions that were
// published until the marker was gone. They are stored, so that the files are sent again without a question.

const withdrawnLine = "%q\n"

func (g *Guard) withdrawnFile() string { return filepath.Join(g.Folder.State, "withdrawn") }

// SaveWithdrawn stores the paths whose deletions were a part of the folder's removal, for the next run.
func (g *Guard) SaveWithdrawn(paths []string) error {
	var text []byte
	for _, path := range paths {
		text = fmt.Appendf(text, withdrawnLine, path)
	}
	return durable.ReplaceFile(g.withdrawnFile(), text)
}

func (g *Guard) loadWithdrawn() {
	var path string
	g.withdrawn = make(map[string]bool)
	_ = folder.ReadPathList(g.withdrawnFile(), withdrawnLine, func() { g.withdrawn[path] = true }, &path) // else they are held
}

// DropWithdrawn forgets those paths. Call it when the whole folder has been judged.
func (g *Guard) DropWithdrawn() {
	if len(g.withdrawn) > 0 {
		g.withdrawn = nil
		_ = os.Remove(g.withdrawnFile()) // else the next run does
	}
}
