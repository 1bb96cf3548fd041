package backupguard

import "resonate/internal/folder/statefile"

// A folder that is moved to another disk while it runs becomes an old copy: the state has the deletions that were
// published until the marker was gone. They are stored, so that the files are sent again without a question.

// SaveWithdrawn stores the paths whose deletions were a part of the folder's removal, for the next run.
func (g *Guard) SaveWithdrawn(paths []string) error {
	var text []byte
	for _, path := range paths {
		text = statefile.Withdrawn.AppendLine(text, path)
	}
	return statefile.Withdrawn.Write(g.Folder.State, text)
}

func (g *Guard) loadWithdrawn() {
	var path string
	g.withdrawn = make(map[string]bool)
	_ = statefile.Withdrawn.Scan(g.Folder.State, func() { g.withdrawn[path] = true }, &path) // else they are held
}

// DropWithdrawn forgets those paths. Call it when the whole folder has been judged.
func (g *Guard) DropWithdrawn() {
	if len(g.withdrawn) > 0 {
		g.withdrawn = nil
		_ = statefile.Withdrawn.Remove(g.Folder.State) // else the next run does
	}
}
