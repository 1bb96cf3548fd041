// Package renamelog remembers the renames of files that a lazy node has not downloaded.
//
// A user can rename a file whose content is only on other nodes. A peer then finds the content by its hash, in its
// folder or in its history. A peer of an earlier release cannot do that and asks this node, which must then fetch the
// content by its old name. So this node remembers such renames until a peer that keeps all contents has the same tree.
package renamelog

import (
	"fmt"
	"os"
	"path/filepath"

	"resonate/folder"
	"resonate/replica/internal/pathlist"
)

// A Log belongs to a replica's loop. The zero value is empty; call Load before Add.
type Log struct {
	file    string
	renames [][2]string // from and to, oldest first
}

// Len returns how many renames are remembered.
func (l *Log) Len() int { return len(l.renames) }

// Clear forgets all renames, unless the file cannot be removed.
func (l *Log) Clear() {
	if os.Remove(l.file) == nil {
		l.renames = nil
	}
}

// fileName has a line for each rename: both names, quoted as in Go, with a space between.
const fileName, lineFormat = "renamed", "%q %q\n"

// Load reads the renames of an earlier run.
func (l *Log) Load(state string) error {
	l.file = filepath.Join(state, fileName)
	var names [2]string
	return pathlist.Read(l.file, lineFormat, func() { l.renames = append(l.renames, names) }, &names[0], &names[1])
}

// Add remembers a rename that is about to happen.
func (l *Log) Add(from, to string) error {
	f, err := os.OpenFile(l.file, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := fmt.Fprintf(f, lineFormat, from, to); err != nil {
		return err
	}
	l.renames = append(l.renames, [2]string{from, to})
	return nil
}

// FormerNames returns the names that peers may know a file by, the last one first.
func (l *Log) FormerNames(path string) (names []string) {
	names = []string{path}
	for i := len(l.renames) - 1; i >= 0; i-- {
		if from, to := l.renames[i][0], l.renames[i][1]; folder.Below(to)(path) {
			path = from + path[len(to):]
			names = append(names, path)
		}
	}
	return names
}
