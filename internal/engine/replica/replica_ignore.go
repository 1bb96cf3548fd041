package replica

import (
	"context"
	"fmt"
	"strings"

	"resonate/internal/control"
	"resonate/internal/engine/state/loop"
	"resonate/internal/folder/ignore"
)

// This file has the commands for this node's own ignore patterns, which apply only here and are not synced.

// Ignored implements control.Daemon.
func (r *Replica) Ignored(context.Context) ([]control.Pattern, error) {
	if err := r.rules.OwnError(); err != nil {
		return nil, err
	}
	var out []control.Pattern
	for _, p := range r.rules.OwnPatterns() {
		out = append(out, control.Pattern{Pattern: p})
	}
	return out, nil
}

// Ignore implements control.Daemon.
func (r *Replica) Ignore(ctx context.Context, patterns []string) (int, error) {
	for _, p := range patterns {
		if p == "" || p[0] == '#' || strings.ContainsAny(p, "\n\r\x00") || ignore.Parse("", []byte(p)).Len() == 0 {
			return 0, fmt.Errorf("invalid pattern %q: it cannot match any path: %w", p, control.ErrBadArgument)
		}
	}
	return r.changeOwn(ctx, func() (int, error) { return r.rules.AddOwn(patterns) })
}

// Unignore implements control.Daemon.
func (r *Replica) Unignore(ctx context.Context, patterns []string) (int, error) {
	return r.changeOwn(ctx, func() (int, error) { return r.rules.RemoveOwn(patterns) })
}

// OwnRules implements control.Daemon.
func (r *Replica) OwnRules(context.Context) ([]string, error) {
	return r.rules.OwnLines(), r.rules.OwnError()
}

// CommentOwnRules implements control.Daemon.
func (r *Replica) CommentOwnRules(ctx context.Context, lines []string) error {
	return r.loop.Try(ctx, func() error { return r.rules.CommentOwn(lines) })
}

// changeOwn runs change on the loop, and applies the new rules to the folder if it has changed any pattern.
func (r *Replica) changeOwn(ctx context.Context, change func() (int, error)) (n int, err error) {
	return loop.Call(ctx, r.loop, func() (int, error) {
		n, err := change()
		if n > 0 {
			r.scanner.reportOwnRules()
			r.scanner.rulesChanged("")
		}
		return n, err
	})
}

// upgradeRules adjusts the rules after an upgrade, so that a new release ignores the same known paths as the old one.
func (r *Replica) upgradeRules() error {
	err := r.rules.Upgrade(r.tree, r.forRules)
	if r.watcher != nil && r.rules.SparesNames() { // it has begun its walk before, and may have skipped such a directory
		r.watcher.Recheck(".")
	}
	return err
}
