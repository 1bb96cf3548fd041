package patterns

import (
	"context"
	"slices"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/internal/ui/locate"
	"resonate/pkg/timers"
)

// Selection implements control.Selector. It lists no directories: only a daemon knows them.
func (s Stopped) Selection(context.Context, string) (sel control.Selection, err error) {
	_, err = s.read(func(rules *folder.Rules) (int, error) {
		sel = rules.DescribeSelection()
		for _, dir := range rules.Remaining() {
			sel.Remaining = append(sel.Remaining, control.RemainingDir{Path: dir, Cause: "the folder's daemon is not running"})
		}
		return 0, nil
	})
	return sel, err
}

// Select implements control.Selector. A new folder first gets its node, as for Ignore.
func (s Stopped) Select(_ context.Context, change control.SelectionChange) error {
	open := s.visit
	if !locate.HasMarker(s.Dir) {
		open = s.claim
	}
	_, err := open(func(rules *folder.Rules) (int, error) {
		_, err := rules.Select(change)
		return 0, err
	})
	return err
}

// AwaitFreed returns the selection once no directory is being freed.
func AwaitFreed(ctx context.Context, s control.Selector) (control.Selection, error) {
	for {
		sel, err := s.Selection(ctx, "")
		if err != nil || !slices.ContainsFunc(sel.Remaining, func(r control.RemainingDir) bool { return r.Busy }) {
			return sel, err
		}
		if err := timers.Sleep(ctx, 100*time.Millisecond); err != nil {
			return sel, err
		}
	}
}
