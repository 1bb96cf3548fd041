package patterns

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/ignorefile"
	"resonate/pkg/fs/safefs"
)

// checkTime bounds the walk through the folder that checks the effect of a change.
const checkTime = 5 * time.Second

// Overrides returns the rules in the folder top that defeat the goals. list has its own patterns.
func Overrides(ctx context.Context, top string, list List, goals []ignorefile.Goal) (found []ignorefile.Override, err error) {
	err = inspect(ctx, top, list, func(ctx context.Context, root *safefs.Root, set ignorefile.Set) {
		found = ignorefile.Overrides(ctx, root, set, goals)
	})
	return found, err
}

// CaseWarnings returns a warning for each added pattern that misses a path in the folder top only by its letter case.
func CaseWarnings(ctx context.Context, top string, list List, added []string) (warnings []string, err error) {
	err = inspect(ctx, top, list, func(ctx context.Context, root *safefs.Root, set ignorefile.Set) {
		for _, m := range ignorefile.OtherCase(ctx, root, set, added) {
			warnings = append(warnings, fmt.Sprintf("%s is still synced: the pattern %s has another letter case; add it in this spelling too",
				display.Name(m.Path), display.Name(m.Pattern)))
		}
	})
	return warnings, err
}

// inspect calls check with the folder top and its rules, and gives it checkTime.
func inspect(ctx context.Context, top string, list List, check func(context.Context, *safefs.Root, ignorefile.Set)) error {
	own, err := list.Ignored(ctx)
	if err != nil {
		return err
	}
	root, err := safefs.Open(top)
	if err != nil {
		return fmt.Errorf("check the effect of the patterns: %w", err)
	}
	defer root.Close()
	var set ignorefile.Set
	set.Shared, _ = ignorefile.ReadShared(root) // the status reports a file that cannot be used
	for _, p := range own {
		set.Own = append(set.Own, p.Pattern)
	}
	ctx, cancel := context.WithTimeout(ctx, checkTime)
	defer cancel()
	check(ctx, root, set)
	return nil
}

// Explain returns an error that names overrides in the folder top, and what to do. It returns nil for none.
func Explain(top string, overrides []ignorefile.Override) error {
	if len(overrides) == 0 {
		return nil
	}
	var causes []string
	for _, o := range overrides {
		causes = append(causes, o.Cause(display.Name))
	}
	o := overrides[0]
	remedy := "remove that rule with: resonate ignore -dir " + display.ShellPath(top) + " remove -- " + display.ShellWord(o.Rule)
	if o.File != "" {
		remedy = "change that rule in " + display.Name(filepath.Join(top, o.File)) + ", which applies to all machines"
	}
	if o.Ignored && strings.Contains(o.Path, "/") {
		remedy += "\n  nothing in an ignored directory can be included: to include a part of DIR, ignore DIR/* instead of DIR"
	}
	return failure.New("", errors.New(strings.Join(causes, "\n  ")), remedy)
}
