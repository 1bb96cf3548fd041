package web

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/internal/ui/ignorefile"
	"resonate/pkg/fs/safefs"
)

// previewTime bounds the walk through the folder for a preview of ignore rules.
const previewTime = 2 * time.Second

// A ruleEditor reads and changes the ignore rules of one folder.
type ruleEditor struct {
	client *control.Client
	root   *safefs.Root
	skip   []string // resonate's own paths
	now    ignorefile.Set
	guest  bool // it cannot change the shared rules
}

// withRules makes a call of a function that works on a folder's current rules.
func withRules(do func(*http.Request, ruleEditor) (any, error)) call {
	return func(r *http.Request, client *control.Client) (any, error) {
		st, err := client.Status(r.Context())
		if err != nil {
			return nil, err
		}
		e := ruleEditor{client: client, skip: st.Own, guest: st.ReadOnly}
		if e.now.Own, err = ownPatterns(r.Context(), client); err != nil {
			return nil, err
		}
		if e.root, err = safefs.Open(st.Folder.Path); err != nil {
			return nil, err
		}
		defer e.root.Close()
		if e.now.Shared, err = ignorefile.ReadShared(e.root); err != nil {
			return nil, err
		}
		return do(r, e)
	}
}

// edited returns the rules in the fields "shared" and "own", and the own patterns that they drop. "own_was" has the own
// patterns that the user started from: what was added or removed elsewhere since then stays so.
func (e ruleEditor) edited(r *http.Request) (next ignorefile.Set, removed []string) {
	typed, was := patternLines(r.FormValue("own")), patternLines(r.FormValue("own_was"))
	if next.Shared = r.FormValue("shared"); slices.Equal(typed, was) {
		next.Own = e.now.Own
		return next, nil
	}
	for i, p := range typed {
		gone := slices.Contains(was, p) && !slices.Contains(e.now.Own, p)
		if !gone && !slices.Contains(typed[i+1:], p) { // of equal lines, the last one counts
			next.Own = append(next.Own, p)
		}
	}
	for _, p := range e.now.Own {
		switch {
		case slices.Contains(next.Own, p):
		case slices.Contains(was, p):
			removed = append(removed, p)
		default:
			next.Own = append(next.Own, p)
		}
	}
	return next, removed
}

func patternLines(text string) []string {
	return slices.DeleteFunc(strings.Split(text, "\n"), func(line string) bool { return strings.TrimSpace(line) == "" || line[0] == '#' })
}

// currentRules returns the rules to edit, in which the own patterns have their comments.
func currentRules(r *http.Request, e ruleEditor) (any, error) {
	lines, err := control.OwnRules(r.Context(), e.client)
	return ignorefile.Set{Shared: e.now.Shared, Own: append([]string{}, lines...)}, err
}

func previewRules(r *http.Request, e ruleEditor) (any, error) {
	ctx, cancel := context.WithTimeout(r.Context(), previewTime)
	defer cancel()
	next, _ := e.edited(r)
	return ignorefile.Compare(ctx, e.root, e.now, next, e.skip), nil
}

// saveRules also takes "shared_was". It adds patterns before it removes any, so that a path which both the old and the
// new rules ignore is never sent in between. It answers with the rules that override a new own pattern.
func saveRules(r *http.Request, e ruleEditor) (any, error) {
	ctx := r.Context()
	next, removed := e.edited(r)
	if e.guest && next.Shared != r.FormValue("shared_was") {
		return nil, errors.New("only a full member can change the rules for all machines")
	}
	if err := ignorefile.CheckNew(r.FormValue("shared_was"), next.Shared); err != nil {
		return nil, err
	}
	if _, err := e.client.Ignore(ctx, next.Own); err != nil {
		return nil, err
	}
	if err := ignorefile.WriteShared(e.root, r.FormValue("shared_was"), next.Shared); err != nil {
		return nil, err
	}
	if _, err := e.client.Unignore(ctx, removed); err != nil {
		return nil, err
	}
	if own := r.FormValue("own"); own != r.FormValue("own_was") {
		var lines []string
		for line := range strings.Lines(own) {
			lines = append(lines, strings.TrimRight(line, "\r\n"))
		}
		if err := control.CommentOwnRules(ctx, e.client, lines); err != nil {
			return nil, err
		}
	}
	return map[string][]string{"overridden": e.overridden(ctx, next)}, nil
}

// overridden describes the rules that override the own patterns which are new in next. An exception in a later own line
// is intended, and does not count.
func (e ruleEditor) overridden(ctx context.Context, next ignorefile.Set) []string {
	ctx, cancel := context.WithTimeout(ctx, previewTime)
	defer cancel()
	added := slices.DeleteFunc(slices.Clone(next.Own), func(p string) bool { return slices.Contains(e.now.Own, p) })
	causes := []string{}
	for _, o := range ignorefile.Overrides(ctx, e.root, next, ignorefile.Adding(added)) {
		if o.File != "" || o.Ignored {
			causes = append(causes, o.Cause(func(name string) string { return name }))
		}
	}
	return causes
}

func ownPatterns(ctx context.Context, client *control.Client) ([]string, error) {
	patterns, err := client.Ignored(ctx)
	lines := []string{}
	for _, p := range patterns {
		lines = append(lines, p.Pattern)
	}
	return lines, err
}
