package gitsync

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"resonate/internal/folder"
	"resonate/merkle"
	"resonate/pkg/appfiles/gitrepo"
	"resonate/pkg/fs/durable"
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

func hiddenFile(fo *folder.Folder) string { return filepath.Join(fo.State, "git", "hidden") }

func loadHidden(fo *folder.Folder) (list []hiddenTip) {
	data, _ := os.ReadFile(hiddenFile(fo)) // an unreadable list is an empty one
	if json.Unmarshal(data, &list) != nil {
		return nil
	}
	return list
}

func (g *Guard) saveHidden() error {
	if len(g.hidden) == 0 {
		return folder.IgnoreMissing(os.Remove(hiddenFile(g.o.Folder)))
	}
	data, err := json.Marshal(g.hidden)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(hiddenFile(g.o.Folder)), 0o700); err != nil {
		return err
	}
	return durable.ReplaceFile(hiddenFile(g.o.Folder), data)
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
