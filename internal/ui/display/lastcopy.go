package display

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"resonate/internal/control"
)

// This file words the warning that a node which is about to be removed has the last copy of some files. The
// commands and the page share it. A failure to find out is a warning too, so that it never prevents a removal.

// LastCopyTimeout is how long a daemon may take to find the last copies.
const LastCopyTimeout = 20 * time.Second

// maxNamed is how many paths a sentence names.
const maxNamed = 10

// LastCopyWarning adds the warning to a daemon's answer about a node, which is "" for its own. It returns nil if there
// is nothing to warn of.
func LastCopyWarning(node string, last control.LastCopies, err error) *control.LastCopies {
	who := "that machine"
	if node == "" {
		who = "this machine"
	}
	var sentences []string
	if err != nil {
		last = control.LastCopies{Unknown: causeOf(err)}
		sentences = append(sentences, fmt.Sprintf("It is not known which files only %s stores: %s.", who, last.Unknown))
	}
	if last.Files > 0 {
		sentences = append(sentences, onlyAt(who, last))
	}
	if last.Unsent > 0 {
		sentences = append(sentences, unsentAt(who, last))
	}
	if last.Presumed {
		sentences = append(sentences, "That machine could not be asked, and may have changes that it has not sent.")
	}
	if len(sentences) == 0 {
		return nil
	}
	last.Warning = strings.Join(sentences, " ") + " Do not wipe it before its files are stored elsewhere."
	return &last
}

func causeOf(err error) string {
	switch {
	case errors.Is(err, control.ErrNoDaemon):
		return "the folder is not running here"
	case errors.Is(err, control.ErrTimeout), errors.Is(err, context.DeadlineExceeded):
		return "the folder's daemon has not answered in time"
	}
	return Text(err.Error())
}

func onlyAt(who string, last control.LastCopies) string {
	var names []string
	more := last.Files
	for _, p := range last.Places[:min(len(last.Places), maxNamed)] {
		name := Name(p.Path)
		if more -= p.Files; p.Files > 1 {
			name = fmt.Sprintf("%d in %s", p.Files, name)
		}
		names = append(names, name)
	}
	verb := "is"
	if last.Presumed || len(last.Unasked) > 0 {
		verb = "may be"
	}
	text := fmt.Sprintf("The only copy of %s (%s) %s on %s: %s.",
		Count(last.Files, "file", "files"), Bytes(last.Bytes), verb, who, list(names, more))
	if len(last.Unasked) > 0 {
		text += " These could not be asked for their copies: " + Text(list(last.Unasked, 0)) + "."
	}
	return text
}

func unsentAt(who string, last control.LastCopies) string {
	text := Count(last.Unsent, "change has", "changes have") + " not been sent from " + who
	var names []string
	for _, path := range last.UnsentPaths[:min(len(last.UnsentPaths), maxNamed)] {
		names = append(names, Name(path))
	}
	if len(names) == 0 {
		return text + ": see resonate status there."
	}
	return text + ": " + list(names, last.Unsent-len(names)) + "."
}

func list(names []string, more int) string {
	if more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names, ", "), more)
	}
	return strings.Join(names, ", ")
}
