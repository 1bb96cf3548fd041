package folder

import (
	"bytes"
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"resonate/beneath"
	"resonate/control"
	"resonate/durable"
	"resonate/ignore"
	"resonate/merkle"
)

// A machine may keep only some directories. The others are ignored, by a rule that no pattern overrides. A directory
// that is on the disk when the user unselects it passes through two states before it is gone:
//
//   - leaving: it is still synced, until a peer has its files
//   - left: it is ignored, and its files are removed as far as that is safe
//
// Package replica/internal/selection takes it through them. Any other directory on the disk that the rule would ignore
// was made or moved there by the user, and is selected: else a rename would look like a deletion to the peers.

// selectionFile, in the state directory, holds a choice. It exists only once the user has made one.
const selectionFile = "selection"

// selectionRule ignores the directories that are left out.
var selectionRule = ignore.Rule{Source: "resonate select", Pattern: "not selected"}

// A choice is the state of a machine's selection.
type choice struct {
	wanted ignore.Selection // what the user has chosen
	synced ignore.Selection // wanted, and the directories that are leaving
	left   []string         // sorted; they may be gone from the disk
}

// The words that begin the lines of selectionFile: for the marks of wanted and of synced, and for left.
var (
	wantedWords = map[bool]string{true: "select", false: "unselect"}
	syncedWords = map[bool]string{true: "sync", false: "skip"}
)

const leftWord = "free"

func (c choice) text() (text []byte) {
	for _, dir := range c.wanted.Marks() {
		text = fmt.Appendf(text, "%s %q\n", wantedWords[c.wanted.On(dir)], dir)
	}
	for _, dir := range c.synced.Marks() {
		text = fmt.Appendf(text, "%s %q\n", syncedWords[c.synced.On(dir)], dir)
	}
	for _, dir := range c.left {
		text = fmt.Appendf(text, "%s %q\n", leftWord, dir)
	}
	return text
}

func parseChoice(text []byte) (c choice, _ error) {
	wanted, synced := make(map[string]bool), make(map[string]bool)
	for line := range strings.Lines(string(text)) {
		word, quoted, _ := strings.Cut(strings.TrimSpace(line), " ")
		dir, err := strconv.Unquote(quoted)
		switch valid := err == nil && (dir == "" || Allowed(dir) == nil); {
		case valid && (word == wantedWords[true] || word == wantedWords[false]):
			wanted[dir] = word == wantedWords[true]
		case valid && (word == syncedWords[true] || word == syncedWords[false]):
			synced[dir] = word == syncedWords[true]
		case valid && word == leftWord && dir != "":
			c.left = append(c.left, dir)
		default:
			return c, fmt.Errorf("invalid line %.200q", line)
		}
	}
	return choice{ignore.NewSelection(wanted), ignore.NewSelection(synced), Outermost(c.left)}, nil
}

// loadChoice reads the choice from a state directory, and fits it to the disk without saving it.
func (s *Rules) loadChoice(state string) error {
	s.choicePath = filepath.Join(state, selectionFile)
	text, err := durable.ReadFile(s.choicePath)
	if err == nil {
		s.choice, err = parseChoice(text)
	}
	if IgnoreMissing(err) != nil {
		return fmt.Errorf("read the selected directories from %s: %w; remove that file to keep all directories", s.choicePath, err)
	}
	s.savedChoice, s.choice = text, s.adopting(s.choice)
	return nil
}

// onDisk returns the outermost directories on the disk that sel leaves out, and that nothing else ignores. The caller
// holds the mutex.
func (s *Rules) onDisk(sel ignore.Selection, dir string) (dirs []string) {
	if sel.On(dir) && !sel.Mixed(dir) {
		return nil
	}
	entries, _ := s.root.ReadDir(cmp.Or(dir, ".")) // a scan reports one that cannot be read
	for _, e := range entries {
		switch path := merkle.Join(dir, e.Name); {
		case s.root.KindAt(path, e) != beneath.Dir || s.ignoredOtherwise(path, true):
		case sel.LeavesOut(path, true):
			dirs = append(dirs, path)
		default:
			dirs = append(dirs, s.onDisk(sel, path)...)
		}
	}
	slices.Sort(dirs)
	return dirs
}

// adopting returns c with the directories selected that the user has made. The caller holds the mutex.
func (s *Rules) adopting(c choice) choice {
	for _, dir := range s.onDisk(c.synced, "") {
		if !Below(c.left...)(dir) {
			c.wanted, c.synced = c.wanted.With(dir, true), c.synced.With(dir, true)
		}
	}
	return c
}

// wanting returns the choice that follows c when the user wants another selection. The caller holds the mutex.
func (s *Rules) wanting(c choice, wanted ignore.Selection) choice {
	synced := wanted
	for _, dir := range s.onDisk(wanted, "") {
		synced = synced.Graft(dir, c.synced, dir)
	}
	return choice{wanted, synced, c.left}
}

// changeChoice saves a changed choice, and then puts it into effect. It reports whether the rule has changed.
func (s *Rules) changeChoice(change func(choice) choice) (changed bool, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := change(s.adopting(s.choice))
	left := slices.DeleteFunc(slices.Clone(c.left), func(dir string) bool { return !c.synced.LeavesOut(dir, true) })
	c.left = Outermost(append(left, s.onDisk(c.synced, "")...))
	if text := c.text(); !bytes.Equal(text, s.savedChoice) {
		if err := durable.ReplaceFile(s.choicePath, text); err != nil {
			return false, fmt.Errorf("save the selected directories: %w", err)
		}
		s.savedChoice = text
	}
	changed = !c.synced.Equal(s.choice.synced)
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
		return s.wanting(c, wanted)
	})
}

// Refit drops the leaving directories that are gone, and saves the choice if AdoptDir has changed it.
func (s *Rules) Refit() (changed bool, _ error) {
	return s.changeChoice(func(c choice) choice { return s.wanting(c, c.wanted) })
}

// AdoptDir selects a directory that was found on the disk, if it is left out and the user has made it. It reports
// whether it did. It does not save the choice: the next start would find the directory again.
func (s *Rules) AdoptDir(dir string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c := s.choice; !c.synced.LeavesOut(dir, true) || Below(c.left...)(dir) || s.ignoredOtherwise(dir, true) {
		return false
	}
	s.choice = s.adopting(s.choice)
	return !s.choice.synced.LeavesOut(dir, true)
}

// CopySelection gives the directory to, and all below it, the state of from.
func (s *Rules) CopySelection(from, to string) (changed bool, _ error) {
	return s.changeChoice(func(c choice) choice {
		left := slices.Clone(c.left)
		for _, dir := range c.left {
			if Below(from)(dir) {
				left = append(left, to+dir[len(from):])
			}
		}
		return choice{c.wanted.Graft(to, c.wanted, from), c.synced.Graft(to, c.synced, from), left}
	})
}

// ForgetSelection makes a directory, and all below it, follow its parent.
func (s *Rules) ForgetSelection(dir string) (changed bool, _ error) {
	return s.changeChoice(func(c choice) choice { return s.wanting(c, c.wanted.Without(dir)) })
}

// StopSyncing makes leaving directories left ones.
func (s *Rules) StopSyncing(dirs []string) (changed bool, _ error) {
	return s.changeChoice(func(c choice) choice {
		for _, dir := range dirs {
			c.synced = c.synced.With(dir, false)
		}
		return c
	})
}

// Freed notes that left directories are gone from the disk. That must be durable: one that came back would be selected.
func (s *Rules) Freed(dirs []string) (changed bool, _ error) {
	return s.changeChoice(func(c choice) choice {
		c.left = slices.DeleteFunc(slices.Clone(c.left), Below(dirs...))
		return c
	})
}

// Selection returns what the user has chosen.
func (s *Rules) Selection() ignore.Selection {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.choice.wanted
}

// Remaining returns the outermost directories that are leaving or left, sorted.
func (s *Rules) Remaining() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return Outermost(append(s.onDisk(s.choice.wanted, ""), s.choice.left...))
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

// LeftOut reports whether the selection ignores a path. That of a leaving directory it does not yet.
func (s *Rules) LeftOut(path string, isDir bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.choice.synced.LeavesOut(path, isDir)
}

// IgnoredOtherwise reports whether a path would be ignored if it were selected.
func (s *Rules) IgnoredOtherwise(path string, isDir bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ignoredOtherwise(path, isDir)
}
