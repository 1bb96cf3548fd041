package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"path/filepath"
	"strconv"
	"strings"

	"resonate/internal/daemon/config"
	"resonate/internal/engine/replica"
	"resonate/internal/folder/ignore"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
	"resonate/internal/ui/patterns"
	"resonate/internal/ui/terminal"
)

// This file has the question whether .gitignore files count. Each command that can share a folder for the first time
// asks it before the folder meets a peer, if it can. Until somebody answers, they count.

// gitignoreFlag adds -gitignore, which answers the question.
func (c *call) gitignoreFlag(set *flag.FlagSet) {
	set.BoolFunc("gitignore", "do not sync what .gitignore files list, on any machine; -gitignore=false syncs it", func(value string) error {
		count, err := strconv.ParseBool(value)
		c.gitignore = &count
		return err
	})
}

// settleGitignore applies -gitignore to the folder top. Without the flag, it asks if mayAsk is set, a person can
// answer, and the folder is about to be shared for the first time.
func (c *call) settleGitignore(ctx context.Context, top string, mayAsk bool) error {
	if locate.CheckDirectory(top) != nil { // the command creates it, or reports that
		return nil
	}
	if c.gitignore != nil {
		return patterns.DecideGitignore(ctx, top, *c.gitignore)
	}
	if !mayAsk || c.asJSON || !terminal.IsInteractive(c.console) {
		return nil
	}
	file := patterns.UndecidedGitignore(top)
	if file == "" {
		return nil
	}
	count, err := c.askGitignore(ctx, file)
	if err == nil {
		err = patterns.DecideGitignore(ctx, top, count)
	}
	if err == nil {
		fmt.Fprintf(c.Err, "added the line %q to %s\n", patterns.GitignoreLine(count), display.Name(filepath.Join(top, ignore.Name)))
	}
	return err
}

// answerGitignore is "resonate ignore -gitignore".
func answerGitignore(ctx context.Context, c *call) error {
	if err := c.findFolder(); err != nil {
		return err
	}
	count, rules := *c.gitignore, display.Name(filepath.Join(c.dir, ignore.Name))
	if !count && patterns.IncludesGit(c.dir) {
		return failure.New("", errors.New(rules+" makes .gitignore files count"),
			fmt.Sprintf("to send what they list, remove its line %q, and repeat this command", ignore.IncludeGit))
	}
	if err := patterns.DecideGitignore(ctx, c.dir, count); err != nil {
		return err
	}
	text := "what .gitignore files list is left out, on all machines\n"
	if !count {
		text = "what .gitignore files list is synced; to send the files that another machine has kept so far, run this command there too\n"
	}
	if !count && locate.HasMarker(c.dir) { // the line alone releases nothing if a peer or git may have written it
		if err := withPatterns(ctx, c, false, func(list patterns.List) error {
			_, err := list.Unignore(ctx, []string{ignore.IncludeGit})
			return err
		}); err != nil {
			return err
		}
	}
	return c.print(map[string]bool{"gitignore": count}, text)
}

// settleForPeers is settleGitignore for a command that starts a node with these settings.
func (c *call) settleForPeers(ctx context.Context, s *config.Settings, yes bool) error {
	return c.settleGitignore(ctx, s.Dir, !yes && len(s.Peers) > 0 && s.Mode != replica.Receive)
}

// settleForJoin is settleGitignore for a directory that joins a folder. An empty one takes that folder's rules.
func (c *call) settleForJoin(ctx context.Context, top string, mode replica.Mode, yes bool) error {
	if locate.IsEmpty(top) {
		return nil
	}
	return c.settleGitignore(ctx, top, !yes && mode != replica.Receive)
}

// askGitignore asks until it gets a yes or a no. file is one of the .gitignore files.
func (c *call) askGitignore(ctx context.Context, file string) (count bool, _ error) {
	fmt.Fprintf(c.Err, "This folder has .gitignore files, such as %s.\nIf you answer no, what they list is sent too, such as .env or build output.\n", display.Name(file))
	for {
		answer, err := terminal.Ask(ctx, c.console, "Leave out what .gitignore files list, on all machines? [Y/n] ", false)
		if err != nil {
			fmt.Fprintln(c.Err)
		}
		if errors.Is(err, io.EOF) {
			err = failure.New("", errors.New("nothing was shared, because the question has no answer"), "answer it with -gitignore or -gitignore=false")
		}
		switch answer = strings.ToLower(answer); {
		case err != nil:
			return false, err
		case answer == "", answer == "y", answer == "yes":
			return true, nil
		case answer == "n", answer == "no":
			return false, nil
		}
	}
}
