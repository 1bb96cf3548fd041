package main

import (
	"context"
	"errors"

	"resonate/internal/control"
	"resonate/internal/ui/display"
	"resonate/internal/ui/terminal"
)

// askLastCopies asks a daemon what only one node stores. node is "" for its own.
func askLastCopies(ctx context.Context, client *control.Client, node string) (control.LastCopies, error) {
	ctx, cancel := context.WithTimeout(ctx, display.LastCopyTimeout)
	defer cancel()
	return control.GetLastCopies(ctx, client, node)
}

// confirmLastCopies prints the warning in last, which may be nil. On a terminal it then asks, unless yes is set.
func (c *call) confirmLastCopies(ctx context.Context, last *control.LastCopies, question string, yes bool) error {
	if last == nil || ctx.Err() != nil {
		return ctx.Err()
	}
	c.warn(last.Warning)
	if yes || c.asJSON || !terminal.Is(c.In) || !terminal.Is(c.Out) {
		return nil
	}
	ok, err := terminal.Confirm(ctx, c.console, question+" [y/N] ")
	if err == nil && !ok {
		err = errors.New("nothing was changed")
	}
	return err
}
