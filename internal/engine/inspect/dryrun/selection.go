package dryrun

import (
	"resonate/internal/folder"
	"resonate/internal/folder/ignore"
	"resonate/internal/reconcile"
)

// A Mark is one of those of an ignore.Selection.
type Mark struct {
	Dir []byte `json:"dir"`
	On  bool   `json:"on,omitempty"`
}

// MarksOf returns a selection as a listing has it.
func MarksOf(s ignore.Selection) (marks []Mark) {
	for _, dir := range s.Marks() {
		marks = append(marks, Mark{[]byte(dir), s.On(dir)})
	}
	return marks
}

// selectionOf is the reverse of MarksOf. It drops invalid paths.
func selectionOf(marks []Mark) ignore.Selection {
	on := make(map[string]bool)
	for _, m := range marks {
		if dir := string(m.Dir); dir == "" || folder.Allowed(dir) == nil {
			on[dir] = m.On
		}
	}
	return ignore.NewSelection(on)
}

func (s *side) isUnselected(file string) bool { return s.selection.LeavesOut(file, false) }

// isInGoneSelection reports whether a path was in a partly selected directory that has left the disk of s. The pass
// may publish a rename out of that as a deletion and a new file.
func (s *side) isInGoneSelection(r *row) bool {
	dir := r.parent
	return dir != nil && !isDir(dir.at[s.index].Found) && (s.selection.Names(dir.path) || s.isInGoneSelection(dir))
}

// leavesOut reports whether s does not download a path, because that is unselected and is not on its disk.
func (s *side) leavesOut(r *row, dir bool) bool {
	me := &r.at[s.index]
	if !s.selection.LeavesOut(r.path, dir) || me.Found != nil || me.Held != "" {
		return false
	}
	has := func(path string) bool { return s.byPath[path] != nil && s.byPath[path].at[s.index].Found != nil }
	return me.Entry.Live() || !reconcile.Accompanies(r.path, s.selection.LeavesOut, has)
}
