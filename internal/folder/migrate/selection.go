package migrate

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"resonate/internal/folder/ignore"
	"resonate/internal/folder/statefile"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// Release 0.4 stored two selections: the user's choice in the lines "select" and "unselect", and what it had stopped
// syncing in "sync" and "skip". It ignored the directories of its lines "free". Releases 0.5 to 0.7 repeated the choice
// in "sync" and "skip", and wrote unsentEnd, which 0.4 never did.
const unsentEnd = "sync \"\"\n" // the directories to free that come before it may have unsent changes

// convertSelection drops the second selection. For 0.4, it goes on freeing what that had begun to free. It keeps
// invalid lines, which the reader of the file reports.
func convertSelection(p *Plan) ([]write, error) {
	stored, exists, err := readStored(p.State, statefile.Selection.Name)
	if !exists {
		return nil, err
	}
	var text, free []byte
	wanted, synced, fromRelease4 := make(map[string]bool), make(map[string]bool), true
	for line := range strings.Lines(string(stored)) {
		word, quoted, _ := strings.Cut(strings.TrimSpace(line), " ")
		dir, err := strconv.Unquote(quoted)
		switch {
		case line == unsentEnd && fromRelease4:
			fromRelease4 = false
		case err == nil && (word == "sync" || word == "skip"):
			synced[dir] = word == "sync"
			continue
		case err == nil && (word == "select" || word == "unselect"):
			wanted[dir] = word == "select"
		case word == "free":
			free = fmt.Appendf(free, "%s\n", strings.TrimSpace(line))
		}
		text = fmt.Appendf(text, "%s\n", strings.TrimSuffix(line, "\n"))
	}
	if fromRelease4 {
		text = slices.Concat(text, []byte(unsentEnd), free)
		for _, dir := range p.stillSynced(ignore.NewSelection(wanted), ignore.NewSelection(synced)) {
			text = fmt.Appendf(text, "free %q\n", dir)
		}
	}
	if bytes.Equal(text, stored) {
		return nil, nil
	}
	return []write{{name: statefile.Selection.Name, text: text}}, nil
}

// stillSynced returns the directories that the user has unselected, and that 0.4 had not stopped syncing.
func (p *Plan) stillSynced(wanted, synced ignore.Selection) []string {
	return slices.DeleteFunc(slices.Concat(p.leftOutOnDisk(wanted, ""), wanted.Marks(), synced.Marks()), func(dir string) bool {
		return p.Allowed(dir) != nil || !wanted.LeavesOut(dir, true) || synced.LeavesOut(dir, true)
	})
}

// leftOutOnDisk returns the outermost directories below dir that are on the disk, and that sel leaves out.
func (p *Plan) leftOutOnDisk(sel ignore.Selection, dir string) (dirs []string) {
	if sel.On(dir) && !sel.Mixed(dir) {
		return nil
	}
	entries, _ := p.Root.ReadDir(cmp.Or(dir, ".")) // a scan reports one that cannot be read
	for _, e := range entries {
		switch path := merkle.Join(dir, e.Name); {
		case p.Root.KindAt(path, e) != safefs.Dir:
		case sel.LeavesOut(path, true):
			dirs = append(dirs, path)
		default:
			dirs = append(dirs, p.leftOutOnDisk(sel, path)...)
		}
	}
	return dirs
}
