package dryrun

import (
	"slices"

	"resonate/merkle"
)

// An Action is what a pass would do with a path.
type Action string

// The actions. Here is the first folder of a comparison.
const (
	Same        Action = "same"
	Send        Action = "send"
	Receive     Action = "receive"
	DeleteHere  Action = "delete here"
	DeleteThere Action = "delete there"
	Conflict    Action = "conflict" // changed on both sides, and one version becomes a conflict copy
	Merge       Action = "merge"    // changed on both sides, and the texts are merged

	// These have a new name, under which the other changes are listed.
	RenameHere  Action = "rename here"
	RenameThere Action = "rename there"

	// These have a reason.
	Overwrite  Action = "overwrite"  // an unsent local change leaves its path; it follows another action
	Held       Action = "held"       // a local change is not sent
	Differs    Action = "differs"    // a one-way mode leaves the path different
	Refused    Action = "refused"    // a disk cannot store the name
	Unreadable Action = "unreadable" // a file cannot be read, or a directory cannot be listed
	Blocked    Action = "blocked"    // the other folder's version cannot be applied
	Unknown    Action = "unknown"    // the lists do not show what the pass does
)

// A Change is an action for a file or a symbolic link. A directory has one only if its mode changes, or if nothing
// below it has the same action, or if it is unknown.
type Change struct {
	Path   string
	To     string // the new name, for a rename
	Dir    bool
	Action Action
	Side   string // "here" or "there": the folder that Reason is about, or ""
	Reason string

	Here, There *merkle.Attributes // the files or links before the pass; nil if a folder has none there
}

// SameContent reports whether both folders had the same file or link before the pass, apart from its metadata.
func (c Change) SameContent() bool { return c.Here != nil && sameContent(c.Here, c.There) }

// The words for each side.
var (
	sideNames = [2]string{"here", "there"}
	writes    = [2]Action{Receive, Send}
	deletes   = [2]Action{DeleteHere, DeleteThere}
	renames   = [2]Action{RenameHere, RenameThere}
)

// reason explains a hold to the user.
func (h Hold) reason() string {
	switch h {
	case HeldBurst:
		return "many files were deleted or rewritten at once"
	case HeldOldCopy, HeldOldState:
		return "it may come from an older copy of the folder"
	case HeldLocal:
		return "the folder is receive-only"
	case HeldUndo:
		return "it is outdated or damaged, and waits for a peer that has the synced version"
	}
	return "it needs approval"
}

// changes returns the changes of all rows.
func (p *pass) changes() (all []Change) {
	type kind struct {
		action Action
		side   string
	}
	below := make(map[*row][]kind)
	for _, r := range slices.Backward(p.rows) {
		listed := below[r]
		delete(below, r)
		for _, c := range slices.Backward(p.changesOf(r)) {
			k := kind{c.Action, c.Side}
			implied := c.Dir && slices.Contains(listed, k) && !r.changesMode() && c.Action != Unknown
			if listed = append(listed, k); !implied {
				all = append(all, c)
			}
		}
		for _, k := range listed {
			if !slices.Contains(below[r.parent], k) {
				below[r.parent] = append(below[r.parent], k)
			}
		}
	}
	slices.Reverse(all)
	return all
}

// changesMode reports whether a directory stays on one side, and gets another mode there.
func (r *row) changesMode() bool {
	return slices.ContainsFunc(r.at[:], func(me folderPath) bool {
		return isDir(me.Found) && isDir(me.after) && me.changes()
	})
}

// changes reports whether the pass changes the disk at the path.
func (me *folderPath) changes() bool { return !alike(me.Found, me.after) }

// changesOf returns what has become of a path.
func (p *pass) changesOf(r *row) (list []Change) {
	here, there := &r.at[0], &r.at[1]
	base := Change{Path: r.path, Here: fileOnly(here.Found), There: fileOnly(there.Found)}
	all := []*merkle.Attributes{
		here.Found, there.Found, here.after, there.after, attributesOf(here.Entry), attributesOf(there.Entry),
	}
	base.Dir = !slices.ContainsFunc(all, isFile)
	add := func(a Action, side, reason string) {
		c := base
		c.Action, c.Side, c.Reason = a, side, reason
		list = append(list, c)
	}
	isIdle := alike(here.Found, there.Found) && !here.changes() && !there.changes() && here.Held+there.Held == ""
	isIdle = isIdle && !r.conflicts()                 // a file that is set aside does not count as found
	if r.unknown == byRecovery && here.Found == nil { // the recovered version may be missing from a disk
		isIdle = isIdle && !here.Entry.Live() && !there.Entry.Live()
	}
	if r.unknown != "" && (!isIdle || r.unknown == mayGetCopies || r.unknown == byRename && here.Found != nil) {
		add(Unknown, "", r.unknown)
		return list
	}
	for _, a := range r.actions() {
		add(a, "", "")
	}
	for _, s := range p.sides {
		s.remarks(r, func(a Action, reason string) { add(a, sideNames[s.index], reason) })
	}
	ignored := p.sides[0].ignores(r, there.Entry) || p.sides[1].ignores(r, here.Entry) || here.Ignored || there.Ignored
	switch {
	case len(list) > 0 || ignored:
	case !alike(here.after, there.after):
		for _, s := range p.sides {
			if s.Mode == modeSend && len(list) == 0 {
				add(Differs, sideNames[s.index], "the folder is send-only")
			}
		}
	case isFile(here.after):
		add(Same, "", "")
	}
	return list
}

func fileOnly(a *merkle.Attributes) *merkle.Attributes {
	if !isFile(a) {
		return nil
	}
	return a
}

// actions returns how the two disks change at a path.
func (r *row) actions() (list []Action) {
	switch {
	case r.conflicts():
		return []Action{Conflict}
	case r.merged:
		return []Action{Merge}
	}
	for i := range r.at {
		switch me := &r.at[i]; {
		case !me.changes():
		case me.after == nil, isFile(me.Found) && isDir(me.after):
			list = append(list, deletes[i])
		default:
			list = append(list, writes[i])
		}
	}
	return list
}

// remarks calls add with what the user of s has to know about a path.
func (s *side) remarks(r *row, add func(Action, string)) {
	me := &r.at[s.index]
	discarded := me.Held != "" && isFile(me.Found) && !sameContent(me.Found, me.after)
	if discarded && s.Mode == modeReceive {
		add(Overwrite, "the folder is receive-only, so its changed file becomes a conflict copy that is not sent")
	} else if discarded {
		add(Overwrite, "the file is outdated or damaged, and goes to the history")
	}
	switch {
	case me.Problem != "":
		add(Unreadable, me.Problem)
	case me.Held != "" && !me.replaced && !s.ignores(r, nil):
		add(Held, me.Held.reason())
	case me.refused:
		add(Refused, "the file system cannot store the name")
	case me.blocked != "":
		add(Blocked, me.blocked)
	}
}
