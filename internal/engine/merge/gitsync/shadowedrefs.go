package gitsync

import (
	"cmp"
	"fmt"
	"slices"

	"resonate/internal/folder"
	"resonate/internal/folder/statefile"
	"resonate/merkle"
	"resonate/pkg/appfiles/gitrepo"
)

// A loose ref that hides another packed value is a conflict only if it is still there when all of the repository has
// arrived, and the reflogs then show no chain between the two. Until then the value is listed in the state directory,
// so that a restart does not forget it.

// A hiddenTip is such a value, with the version of packed-refs that has it.
type hiddenTip struct {
	Dir  []byte           `json:"dir"` // not strings: they need not be UTF-8
	Ref  []byte           `json:"ref"`
	ID   string           `json:"id"`
	Made merkle.Component `json:"made"`
	Mode uint32           `json:"mode"`
}

func hiddenTipOf(dir string, tip gitrepo.Tip, packed *merkle.Entry) hiddenTip {
	return hiddenTip{[]byte(dir), []byte(tip.Ref), tip.ID, merkle.Component{Node: packed.Version.Author, Stamp: packed.Version.Stamp}, packed.Mode}
}

func (h hiddenTip) path() string { return merkle.Join(string(h.Dir), string(h.Ref)) }

func loadHidden(fo *folder.Folder) (list []hiddenTip) {
	if statefile.GitHidden.LoadJSON(fo.State, &list) != nil { // an unreadable list is an empty one
		return nil
	}
	return list
}

func (g *Guard) saveHidden() error {
	if len(g.hidden) == 0 {
		return statefile.GitHidden.Remove(g.o.Folder.State)
	}
	return statefile.GitHidden.WriteJSON(g.o.Folder.State, g.hidden)
}

// noteHidden adds values to the list, before they are hidden.
func (g *Guard) noteHidden(tips ...hiddenTip) error {
	if len(tips) == 0 {
		return nil
	}
	for _, h := range tips {
		if !slices.ContainsFunc(g.hidden, func(o hiddenTip) bool { return o.ID == h.ID && o.path() == h.path() }) {
			g.hidden = append(g.hidden, h)
		}
	}
	if err := g.saveHidden(); err != nil {
		return fmt.Errorf("note the other side's %s: %w", tips[0].Ref, err)
	}
	return nil
}

// judgeHidden makes conflict copies of the listed values whose repositories are at rest, as far as they need one.
func (g *Guard) judgeHidden() {
	before := len(g.hidden)
	g.hidden = slices.DeleteFunc(g.hidden, func(h hiddenTip) bool {
		dir, tip := string(h.Dir), gitrepo.Tip{Ref: string(h.Ref), ID: h.ID}
		if g.o.Host.Unsettled(folder.Below(dir)) {
			return false
		}
		current := cmp.Or(g.loose(dir, tip.Ref), g.packed(dir).ID(tip.Ref))
		if current == "" { // the ref was deleted since
			return true
		}
		packed := &merkle.Entry{Mode: h.Mode, Version: merkle.Version{Author: h.Made.Node, Stamp: h.Made.Stamp}}
		if err := g.writeCopy(dir, tip, current, packed); err != nil {
			g.o.Log.Warn("cannot keep a git ref that was moved on two machines", "path", h.path(), "cause", err, "remedy", "git branch NAME "+tip.ID)
		}
		return true
	})
	if len(g.hidden) < before {
		_ = g.saveHidden() // else the next run judges them again
	}
}
