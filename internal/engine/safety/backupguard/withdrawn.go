package backupguard

import "resonate/internal/folder/statefile"

// When a folder is moved to another disk while the daemon runs, the daemon publishes deletions until the marker is gone
// (see package wipeguard). At the next start, the moved folder looks like an old copy that still has those files. This
// file stores their paths, so that they are published again without asking the user.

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
	_ = statefile.Withdrawn.Scan(g.Folder.State, func() { g.withdrawn[path] = true }, &path) // else they need approval
}

// DropWithdrawn forgets which deletions were a part of the folder's removal. Call it when the whole folder has been
// judged.
func (g *Guard) DropWithdrawn() {
	if len(g.withdrawn) > 0 {
		g.withdrawn = nil
		_ = statefile.Withdrawn.Remove(g.Folder.State) // on failure, the next run removes it
	}
}
