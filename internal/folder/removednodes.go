package folder

import (
	"maps"
	"slices"
	"time"

	"resonate/internal/folder/statefile"
	"resonate/pkg/fs/safefs"
)

// The folder has a second record of the nodes that were removed, because a backup of the state may lack them. It
// applies only to the node that it was written for.

const maxExpelled = 500 // the latest ones, which fit ReadSmall

// RemovedNodes returns when each node was removed, by its ID, as recorded in the folder dir for its node own.
func RemovedNodes(dir, own string) (map[string]time.Time, error) {
	root, err := safefs.Open(dir)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	text, err := ReadSmall(root, expelledPath)
	nodes := map[string]time.Time{}
	var by, node string
	var at int64
	_ = statefile.Expelled.ScanText([]byte(text), func() { // it skips damaged lines
		if by == own {
			nodes[node] = time.Unix(at, 0)
		}
	}, &by, &node, &at)
	return nodes, IgnoreMissing(err)
}

// NoteRemovedNodes adds nodes to that record.
func NoteRemovedNodes(dir, own string, nodes map[string]time.Time) error {
	noted, err := RemovedNodes(dir, own)
	if err != nil || len(nodes) == 0 {
		return err
	}
	all := maps.Clone(nodes)
	if maps.Copy(all, noted); len(all) == len(noted) {
		return nil
	}
	latest := slices.SortedFunc(maps.Keys(all), func(a, b string) int { return all[b].Compare(all[a]) })
	var text []byte
	for _, node := range latest[:min(len(latest), maxExpelled)] {
		text = statefile.Expelled.AppendLine(text, own, node, all[node].Unix())
	}
	root, err := safefs.Open(dir)
	if err != nil {
		return err
	}
	fo := &Folder{Root: root}
	defer fo.Close()
	return fo.replaceSmall(expelledPath, string(text))
}
