package web

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"resonate/beneath"
	"resonate/control"
	"resonate/web/internal/rules"
)

// previewTime bounds the walk through the folder for a preview of ignore rules.
const previewTime = 2 * time.Second

// A ruleEditor reads and changes the ignore rules of one folder.
type ruleEditor struct {
	client *control.Client
	root   *beneath.Root
	skip   []string // resonate's own paths
	now    rules.Set
}

// withRules makes a call of a function that works on a folder's current rules.
func withRules(do func(*http.Request, ruleEditor) (any, error)) call {
	return func(r *http.Request, client *control.Client) (any, error) {
		st, err := client.Status(r.Context())
		if err != nil {
			return nil, err
		}
		patterns, err := client.Ignored(r.Context())
		if err != nil {
			return nil, err
		}
		e := ruleEditor{client: client, skip: st.Own, now: rules.Set{Own: []string{}}}
		for _, p := range patterns {
			e.now.Own = append(e.now.Own, p.Pattern)
		}
		if e.root, err = beneath.Open(st.Folder.Path); err != nil {
			return nil, err
		}
		defer e.root.Close()
		if e.now.Shared, err = rules.ReadShared(e.root); err != nil {
			return nil, err
		}
		return do(r, e)
	}
}

// edited returns the rules in the fields "shared" and "own". The daemon appends new own patterns, so they come last.
// "own_was" has the own patterns that the user started from: one that was added elsewhere since then stays.
func (e ruleEditor) edited(r *http.Request) (next rules.Set, added, removed []string) {
	typed, was := patternLines(r.FormValue("own")), patternLines(r.FormValue("own_was"))
	for _, p := range e.now.Own {
		if slices.Contains(was, p) && !slices.Contains(typed, p) {
			removed = append(removed, p)
		} else {
			next.Own = append(next.Own, p)
		}
	}
	for _, p := range typed {
		if !slices.Contains(next.Own, p) && !slices.Contains(was, p) {
			next.Own, added = append(next.Own, p), append(added, p)
		}
	}
	next.Shared = r.FormValue("shared")
	return next, added, removed
}

func patternLines(text string) []string {
	return slices.DeleteFunc(strings.Split(text, "\n"), func(line string) bool { return strings.TrimSpace(line) == "" || line[0] == '#' })
}

func currentRules(_ *http.Request, e ruleEditor) (any, error) { return e.now, nil }

func previewRules(r *http.Request, e ruleEditor) (any, error) {
	ctx, cancel := context.WithTimeout(r.Context(), previewTime)
	defer cancel()
	next, _, _ := e.edited(r)
	return rules.Compare(ctx, e.root, e.now, next, e.skip), nil
}

// saveRules also takes "shared_was". It adds patterns before it removes any, so that a path which both the old and the
// new rules ignore is never sent in between.
func saveRules(r *http.Request, e ruleEditor) (any, error) {
	next, added, removed := e.edited(r)
	if _, err := e.client.Ignore(r.Context(), added); err != nil {
		return nil, err
	}
	if err := rules.WriteShared(e.root, r.FormValue("shared_was"), next.Shared); err != nil {
		return nil, err
	}
	_, err := e.client.Unignore(r.Context(), removed)
	return struct{}{}, err
}
