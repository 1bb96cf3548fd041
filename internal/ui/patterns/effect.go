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
func Overrides(ctx context.Context, top string, list List, goals []ignorefile.Goal) ([]ignorefile.Override, error) {
	own, err := list.Ignored(ctx)
	if err != nil {
		return nil, err
	}
	root, err := safefs.Open(top)
	if err != nil {
		return nil, fmt.Errorf("check the effect of the patterns: %w", err)
	}
	defer root.Close()
	var set ignorefile.Set
	set.Shared, _ = ignorefile.ReadShared(root) // the status reports a file that cannot be used
	for _, p := range own {
		set.Own = append(set.Own, p.Pattern)
	}
	ctx, cancel := context.WithTimeout(ctx, checkTime)
	defer cancel()
	return ignorefile.Overrides(ctx, root, set, goals), nil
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
	if o.Ignored {
		remedy += "\n  all that only this rule ignores is then sent to the other machines"
	}
	if o.Ignored && strings.Contains(o.Path, "/") {
		remedy += "\n  nothing in an ignored directory can be included: to include a part of DIR, ignore DIR/* instead of DIR"
	}
	return failure.New("", errors.New(strings.Join(causes, "\n  ")), remedy)
}
