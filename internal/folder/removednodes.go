package folder

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"resonate/pkg/fs/safefs"
)

// The folder has a second record of the nodes that were removed, because a backup of the state may lack them. It
// applies only to the node that it was written for.
const (
	expelledPath = StateDir + "/expelled"
	expelledLine = "%s %s %d\n" // this node, the removed one, and seconds since 1970
	maxExpelled  = 500          // the latest ones, which fit ReadSmall
)

// RemovedNodes returns when each node was removed, by its ID, as recorded in the folder dir for its node own.
func RemovedNodes(dir, own string) (map[string]time.Time, error) {
	root, err := safefs.Open(dir)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	text, err := ReadSmall(root, expelledPath)
	nodes := map[string]time.Time{}
	for line := range strings.Lines(text) {
		var by, node string
		var at int64
		if _, err := fmt.Sscanf(line, expelledLine, &by, &node, &at); err == nil && by == own {
			nodes[node] = time.Unix(at, 0)
		}
	}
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
	var text strings.Builder
	for _, node := range latest[:min(len(latest), maxExpelled)] {
		fmt.Fprintf(&text, expelledLine, own, node, all[node].Unix())
	}
	root, err := safefs.Open(dir)
	if err != nil {
		return err
	}
	fo := &Folder{Root: root}
	defer fo.Close()
	return fo.replaceSmall(expelledPath, text.String())
}
