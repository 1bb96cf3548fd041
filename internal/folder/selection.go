package folder

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"resonate/internal/control"
	"resonate/internal/folder/ignore"
	"resonate/internal/folder/statefile"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// A machine may keep only some directories. What is in the others is not downloaded. Whatever is on the disk there is
// synced like any other file. Package internal/engine/subset/selection frees a directory once, when it is unselected.

// A choice is the state of a machine's selection.
type choice struct {
	wanted  ignore.Selection // what the user has chosen
	freeing []string         // the unselected directories whose files are still to be removed; sorted
	unsent  []string         // those that an earlier release ignored, until they have been scanned; sorted
}

// The words that begin the lines of the stored choice.
var wantedWords = map[bool]string{true: "select", false: "unselect"}

const freeWord = "free"

// unsentEnd is a line of each stored choice. The directories to free that come before it are those in choice.unsent.
const unsentEnd = "sync \"\"\n"

func (c choice) text() (text []byte) {
	line := func(word, dir string) { text = fmt.Appendf(text, "%s %q\n", word, dir) }
	for _, dir := range c.unsent {
		line(freeWord, dir)
	}
	text = append(text, unsentEnd...)
	for _, dir := range c.wanted.Marks() {
		line(wantedWords[c.wanted.On(dir)], dir)
	}
	for _, dir := range c.freeing {
		line(freeWord, dir)
	}
	return text
}

// parseChoice reads the output of text.
func parseChoice(text []byte) (c choice, _ error) {
	marks, free := make(map[string]bool), &c.unsent
	for line := range strings.Lines(string(text)) {
		word, quoted, _ := strings.Cut(strings.TrimSpace(line), " ")
		dir, err := strconv.Unquote(quoted)
		switch valid := err == nil && (dir == "" || Allowed(dir) == nil); {
		case line == unsentEnd:
			free = &c.freeing
		case valid && (word == wantedWords[true] || word == wantedWords[false]):
			marks[dir] = word == wantedWords[true]
		case valid && word == freeWord && dir != "":
			*free = append(*free, dir)
		default:
			return choice{}, fmt.Errorf("invalid line %.200q", line)
		}
	}
	return choice{ignore.NewSelection(marks), Outermost(c.freeing), Outermost(c.unsent)}, nil
}

// loadChoice reads the stored choice. There is none until the user has made one.
func (s *Rules) loadChoice() (err error) {
	if s.savedChoice, err = s.migration.ReadFile(statefile.Selection.Name); err == nil {
		s.choice, err = parseChoice(s.savedChoice)
	}
	return statefile.Selection.Damaged(statefile.Selection.Path(s.state), IgnoreMissing(err))
}

// onDisk returns the outermost directories on the disk that sel leaves out, and that no rule ignores. The caller
// holds the mutex.
func (s *Rules) onDisk(sel ignore.Selection, dir string) (dirs []string) {
	if sel.On(dir) && !sel.Mixed(dir) {
		return nil
	}
	entries, _ := s.root.ReadDir(cmp.Or(dir, ".")) // a scan reports one that cannot be read
	for _, e := range entries {
		switch path := merkle.Join(dir, e.Name); {
		case s.root.KindAt(path, e) != safefs.Dir || s.ignored(path, true):
		case sel.LeavesOut(path, true):
			dirs = append(dirs, path)
		default:
			dirs = append(dirs, s.onDisk(sel, path)...)
		}
	}
	slices.Sort(dirs)
	return dirs
}

// wanting returns c with another selection. It frees the directories on the disk that this leaves out, if they were
// selected or were being freed, or if again covers them. The caller holds the mutex.
func (s *Rules) wanting(c choice, wanted ignore.Selection, again ...string) choice {
	freeing, covered := slices.Clone(c.freeing), Below(slices.Concat(c.freeing, again)...)
	for _, dir := range s.onDisk(wanted, "") {
		if covered(dir) || !c.wanted.LeavesOut(dir, true) {
			freeing = append(freeing, dir)
		}
	}
	return choice{wanted, freeing, c.unsent}
}

// changeChoice saves a changed choice, and then puts it into effect. It reports whether the selection has changed.
func (s *Rules) changeChoice(change func(choice) choice) (changed bool, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := change(s.choice)
	selected := func(dir string) bool { return !c.wanted.LeavesOut(dir, true) }
	c.freeing = Outermost(slices.DeleteFunc(slices.Clone(c.freeing), selected))
	if text := c.text(); !bytes.Equal(text, s.savedChoice) {
		if err := statefile.Selection.Write(s.state, text); err != nil {
			return false, err
		}
		s.savedChoice = text
	}
	changed = !c.wanted.Equal(s.choice.wanted)
	s.choice = c
	return changed, nil
}

// Select changes the selection as the user asks.
func (s *Rules) Select(change control.SelectionChange) (changed bool, _ error) {
	for _, dir := range slices.Concat(change.Remove, change.Add) {
		if err := Allowed(dir); dir != "" && err != nil {
			return false, fmt.Errorf("%w: %w", err, control.ErrBadArgument)
		}
	}
	return s.changeChoice(func(c choice) choice {
		wanted := c.wanted
		for _, dir := range change.Remove {
			wanted = wanted.With(dir, false)
		}
		for _, dir := range change.Add {
			wanted = wanted.With(dir, true)
		}
		next := s.wanting(c, wanted, change.Remove...)
		// Also one that is gone: if the user has deleted it while the daemon was stopped, that is held.
		for _, dir := range slices.Concat(change.Remove, c.wanted.Marks()) {
			if !c.wanted.LeavesOut(dir, true) || slices.Contains(change.Remove, dir) {
				next.freeing = append(next.freeing, dir)
			}
		}
		return next
	})
}

// CopySelection gives the directory to, and all below it, the state of from.
func (s *Rules) CopySelection(from, to string) (changed bool, _ error) {
	return s.changeChoice(func(c choice) choice {
		moved := func(dirs []string) []string {
			all := slices.Clone(dirs)
			for _, dir := range dirs {
				if Below(from)(dir) {
					all = append(all, to+dir[len(from):])
				}
			}
			return Outermost(all)
		}
		return choice{c.wanted.Graft(to, c.wanted, from), moved(c.freeing), moved(c.unsent)}
	})
}

// ForgetSelection makes a directory, and all below it, follow its parent. It frees nothing: a directory that only led
// to this one may hold what the user has just put there.
func (s *Rules) ForgetSelection(dir string) (changed bool, _ error) {
	return s.changeChoice(func(c choice) choice { return choice{c.wanted.Without(dir), c.freeing, c.unsent} })
}

// Freed notes that nothing is left to remove in some directories. What is put there afterwards stays.
func (s *Rules) Freed(dirs []string) (changed bool, _ error) {
	return s.changeChoice(func(c choice) choice {
		c.freeing = slices.DeleteFunc(slices.Clone(c.freeing), Below(dirs...))
		return c
	})
}

// Freeing returns the outermost directories whose files are still to be removed, sorted. Do not change the result.
func (s *Rules) Freeing() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.choice.freeing
}

// LeftUnsent returns the unselected directories whose changes an earlier release did not send, until ForgetUnsent is
// called. Do not change the result.
func (s *Rules) LeftUnsent() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.choice.unsent
}

// ForgetUnsent notes that the index has the holds of those changes.
func (s *Rules) ForgetUnsent() error {
	_, err := s.changeChoice(func(c choice) choice {
		c.unsent = nil
		return c
	})
	return err
}

// Selection returns what the user has chosen.
func (s *Rules) Selection() ignore.Selection {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.choice.wanted
}

// Remaining returns the outermost unselected directories that are on the disk, sorted.
func (s *Rules) Remaining() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.onDisk(s.choice.wanted, "")
}

// DescribeSelection returns what the user has chosen, without the parts that only a daemon knows.
func (s *Rules) DescribeSelection() control.Selection {
	sel := s.Selection()
	out := control.Selection{
		All: sel.On(""), Selected: []string{}, Unselected: []string{}, Remaining: []control.RemainingDir{}, Dirs: []control.DirChoice{},
	}
	for _, dir := range sel.Marks() {
		if sel.On(dir) {
			out.Selected = append(out.Selected, dir)
		} else if dir != "" {
			out.Unselected = append(out.Unselected, dir)
		}
	}
	return out
}

// LeftOut reports whether a path is outside the selection, even if it is on the disk.
func (s *Rules) LeftOut(path string, isDir bool) bool { return s.Selection().LeavesOut(path, isDir) }
