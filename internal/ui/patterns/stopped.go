package patterns

import (
	"context"
	"fmt"
	"strings"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/internal/folder/ignore"
	"resonate/internal/ui/locate"
)

// A List is the own patterns of a folder. A control.Client is one, and so is Stopped.
type List interface {
	Ignored(ctx context.Context) ([]control.Pattern, error)
	Ignore(ctx context.Context, patterns []string) (int, error)
	Unignore(ctx context.Context, patterns []string) (int, error)
}

// Stopped is the List of a folder whose daemon is not running. It locks the folder during each call.
type Stopped folder.Options

// Check refuses a pattern that can match nothing, as the daemon does.
func Check(pattern string) error {
	if strings.ContainsAny(pattern, "\n\r\x00") || ignore.Parse("", []byte(pattern)).Len() == 0 {
		return fmt.Errorf("invalid pattern %q: it cannot match any path: %w", pattern, control.ErrBadArgument)
	}
	return nil
}

// Ignored implements List.
func (s Stopped) Ignored(context.Context) ([]control.Pattern, error) {
	list := []control.Pattern{}
	_, err := s.read(func(rules *folder.Rules) (int, error) {
		if err := rules.OwnError(); err != nil {
			return 0, err
		}
		for _, p := range rules.OwnPatterns() {
			list = append(list, control.Pattern{Pattern: p})
		}
		return 0, nil
	})
	return list, err
}

// Ignore implements List. The patterns are stored with the node's state, so a new folder first gets its node, as at the
// first start. Nothing is scanned.
func (s Stopped) Ignore(_ context.Context, patterns []string) (int, error) {
	for _, p := range patterns {
		if err := Check(p); err != nil {
			return 0, err
		}
	}
	add := func(rules *folder.Rules) (int, error) { return rules.AddOwn(patterns) }
	if !locate.HasMarker(s.Dir) {
		return s.claim(add)
	}
	return s.visit(add)
}

// BeforeStart adds the valid patterns that are missing, and those of other sync programs, for a daemon that is about to
// start. Unlike Ignore, it moves none, and it also creates the new node of a copied folder, or of -fresh. It does not
// claim a folder that keeps its node: that would update the marker, from which the daemon detects a restored backup.
func (s Stopped) BeforeStart(patterns []string) error {
	found, err := FindForeign(s.Dir)
	if err != nil {
		return err
	}
	return s.ensure(found.Patterns, patterns)
}

// AddBeforeStart is BeforeStart for the foreign patterns that FindForeign has returned. It leaves the folder alone
// without patterns, and reports whether there were any.
func (s Stopped) AddBeforeStart(foreign, patterns []string) (bool, error) {
	if len(foreign)+len(patterns) == 0 {
		return false, nil
	}
	return true, s.ensure(foreign, patterns)
}

func (s Stopped) ensure(foreign, patterns []string) error {
	ensure := func(rules *folder.Rules) (int, error) {
		return rules.EnsureOwn(withForeign(foreign, rules.OwnPatterns(), patterns))
	}
	if locate.HasMarker(s.Dir) && !s.Fresh {
		if _, err := s.visit(ensure); err == nil {
			return nil
		}
	}
	_, err := s.claim(ensure)
	return err
}

// Peek is folder.Peek with the patterns that BeforeStart would add. It also returns the list that it has passed.
func (s Stopped) Peek(patterns []string) (*folder.Folder, []string, error) {
	found, err := FindForeign(s.Dir)
	if err != nil {
		return nil, nil, err
	}
	if len(found.Patterns) > 0 {
		fo, err := folder.Peek(folder.Options(s), nil)
		if err != nil {
			return nil, nil, err
		}
		patterns = withForeign(found.Patterns, fo.Rules.OwnPatterns(), patterns)
		fo.Close()
	}
	fo, err := folder.Peek(folder.Options(s), patterns)
	return fo, patterns, err
}

// claim opens the folder as a daemon does, which may create a new node, and calls do.
func (s Stopped) claim(do func(*folder.Rules) (int, error)) (int, error) {
	fo, err := folder.Claim(folder.Options(s))
	if err != nil {
		return 0, err
	}
	return changeRules(fo, do)
}

// Unignore implements List.
func (s Stopped) Unignore(_ context.Context, patterns []string) (int, error) {
	return s.visit(func(rules *folder.Rules) (int, error) { return rules.RemoveOwn(patterns) })
}

// visit opens a folder that has a node, and calls do.
func (s Stopped) visit(do func(*folder.Rules) (int, error)) (int, error) {
	fo, err := folder.Visit(folder.Options(s))
	if err != nil {
		return 0, err
	}
	return changeRules(fo, do)
}

// changeRules calls do, which may change the rules, and closes the folder.
func changeRules(fo *folder.Folder, do func(*folder.Rules) (int, error)) (int, error) {
	defer fo.Close()
	if err := fo.MigrateRules(); err != nil {
		return 0, err
	}
	return do(fo.Rules)
}

// read is visit for a function that changes nothing.
func (s Stopped) read(do func(*folder.Rules) (int, error)) (int, error) {
	fo, err := folder.Visit(folder.Options(s))
	if err != nil {
		return 0, err
	}
	defer fo.Close()
	return do(fo.Rules)
}
