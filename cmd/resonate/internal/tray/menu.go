package tray

import (
	"fmt"
	"slices"

	"resonate/internal/ui/traystate"
)

// An action is what a click does: at most one of command, folder and quit.
type action struct {
	command []string // the arguments of the program
	token   string   // with which the browser that it starts may take the focus
	folder  string   // to open in the file manager
	quit    bool
}

func openPage(place string) action { return action{command: []string{"web", "-open", "-at", place}} }

// An entry is a line of the menu. It is disabled if it has no action.
type entry struct {
	text string
	do   *action
}

// The most entries of each section of the menu.
const (
	maxAttention = 5
	maxFolders   = 12
)

// sectionSizes has an element for each section that menuOf returns.
var sectionSizes = [...]int{1 + maxAttention, maxFolders, 4}

// menuOf returns the sections of the menu.
func menuOf(v traystate.View) [len(sectionSizes)][]entry {
	var attention, folders []entry
	for _, it := range v.Attention {
		attention = append(attention, entry{it.Text, new(openPage(it.Place))})
	}
	for _, f := range v.Folders {
		do := action{folder: string(f.Path)}
		if f.Gone {
			do = openPage(traystate.Place(string(f.Path), "files"))
		}
		folders = append(folders, entry{f.Text, &do})
	}
	commands := []entry{{"Open the page", new(openPage(traystate.Overview))}}
	if slices.ContainsFunc(v.Folders, func(f traystate.Folder) bool { return f.News != nil && !f.Paused }) {
		commands = append(commands, entry{"Pause syncing", &action{command: []string{"pause", "-all"}}})
	}
	if slices.ContainsFunc(v.Folders, func(f traystate.Folder) bool { return f.Paused }) {
		commands = append(commands, entry{"Resume syncing", &action{command: []string{"resume", "-all"}}})
	}
	return [...][]entry{
		append([]entry{{text: v.Heading}}, atMost(attention, maxAttention)...),
		atMost(folders, maxFolders),
		append(commands, entry{"Close the icon (does not stop syncing)", &action{quit: true}}),
	}
}

// atMost replaces the end of a long list with an entry that leads to the page.
func atMost(list []entry, n int) []entry {
	if len(list) <= n {
		return list
	}
	return append(list[:n-1], entry{fmt.Sprintf("%d more…", len(list)-n+1), new(openPage(traystate.Overview))})
}
