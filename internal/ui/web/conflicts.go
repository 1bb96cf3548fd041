package web

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"resonate/internal/control"
	"resonate/internal/ui/display"
	"resonate/pkg/text/textmerge"
)

// A conflictPage is a page of the conflicts that match a search.
type conflictPage struct {
	Rows    []control.Conflict `json:"rows"`
	Offset  int                `json:"offset"`
	Total   int                `json:"total"`
	Authors []author           `json:"authors"` // of all matching conflicts; this machine first, then by ID
}

// An author is a machine that has written a version of a conflict.
type author struct {
	Node string `json:"node"`
	Name string `json:"name"`
	Here bool   `json:"here"`
}

func versionsOf(c control.Conflict) (all []control.ConflictVersion) {
	if c.Repository != nil {
		for _, file := range c.Files() {
			all = append(all, versionsOf(file)...)
		}
		return all
	}
	if c = control.SplitAsCopy(c); c.Mine == nil {
		return c.Copies
	}
	return append([]control.ConflictVersion{*c.Mine}, c.Copies...)
}

// selected returns the conflicts that match the field "search" and, if there are any, the fields "path".
func selected(r *http.Request, all []control.Conflict) (list []control.Conflict) {
	matches, named := searcher(r), map[string]bool{}
	for _, path := range r.Form["path"] {
		named[path] = true
	}
	for _, c := range all {
		if matches(c.Path) && (len(named) == 0 || named[c.Path]) {
			list = append(list, c)
		}
	}
	return list
}

func (s *Server) listConflicts(r *http.Request, client *control.Client) (any, error) {
	all, err := s.conflicts.get(r, 0, func() ([]control.Conflict, error) {
		return control.ListConflicts(r.Context(), client, "")
	})
	list := selected(r, all)
	page := conflictPage{Total: len(list), Authors: []author{}}
	page.Rows, page.Offset = pageOf(r, list)
	for _, c := range list {
		for _, v := range versionsOf(c) {
			if v.Node != "" && !slices.ContainsFunc(page.Authors, func(a author) bool { return a.Node == v.Node }) {
				page.Authors = append(page.Authors, author{v.Node, v.Name, v.Here})
			}
		}
	}
	rank := func(a author) string {
		if a.Here {
			return ""
		}
		return a.Node
	}
	slices.SortFunc(page.Authors, func(a, b author) int { return cmp.Compare(rank(a), rank(b)) })
	return page, err
}

// A choice says which version of a conflict to keep.
type choice struct {
	keep string // "both", "newer", "node" or "version"
	of   string // the short ID of the node, or the path of the version
}

// winner returns the path of the version to keep. If several fit, it is the one modified last, and then the current
// one.
func (ch choice) winner(c control.Conflict) (string, error) {
	versions := slices.DeleteFunc(slices.Clone(versionsOf(c)), func(v control.ConflictVersion) bool {
		return ch.keep == "node" && v.Node != ch.of || ch.keep == "version" && v.Path != ch.of
	})
	switch {
	case ch.keep == "newer" && (c.Mine == nil || c.Mine.Kind == "directory"):
		return "", errors.New("there is no file to compare the conflict copy with")
	case len(versions) == 0:
		return "", errors.New("it has no such version")
	}
	return slices.MaxFunc(versions, func(a, b control.ConflictVersion) int { return modified(a).Compare(modified(b)) }).Path, nil
}

// modified returns when a version was last edited. Its Time is when it was synced, which may be much later.
func modified(v control.ConflictVersion) time.Time { return *cmp.Or(v.MTime, &v.Time) }

// A resolver is the part of a control.Client that resolves a conflict.
type resolver interface {
	Resolve(ctx context.Context, path string, keep control.Keep) (control.Resolved, error)
}

// resolve resolves one conflict. It names each copy, so it leaves a copy alone that has arrived since c was listed.
func (ch choice) resolve(ctx context.Context, d resolver, c control.Conflict) error {
	if c.Repository != nil && ch.keep != "both" { // file by file, the index and the branches could be of different sides
		return errors.New("it is a git repository: follow the steps that are listed with it")
	}
	if c.Split != nil {
		return ch.resolveSplit(ctx, d, c)
	}
	winner, others := c.Path, control.KeepBoth
	if ch.keep != "both" {
		var err error
		if winner, err = ch.winner(c); err != nil {
			return err
		}
		others = control.KeepMine
	}
	if winner != c.Path { // first: if this fails, the other copies stay
		if _, err := d.Resolve(ctx, winner, control.KeepTheirs); err != nil {
			return err
		}
	}
	for _, v := range c.Copies {
		if v.Path == winner {
			continue
		}
		if _, err := d.Resolve(ctx, v.Path, others); err != nil {
			return err
		}
	}
	return nil
}

func (ch choice) resolveSplit(ctx context.Context, d resolver, c control.Conflict) error {
	keep := control.Keep(ch.keep)
	switch {
	case ch.keep == "both":
	case c.Split.To == "":
		return errors.New("it was removed on one machine, and changed on another: delete it, or keep it")
	case ch.keep != "newer":
		winner, err := ch.winner(c)
		if err != nil {
			return err
		}
		if keep = control.KeepMine; winner == c.Path {
			keep = control.KeepTheirs
		}
	}
	_, err := d.Resolve(ctx, c.Path, keep)
	return err
}

// A resolution is the outcome of resolving several conflicts.
type resolution struct {
	Resolved int    `json:"resolved"`
	Failed   int    `json:"failed"`
	Cause    string `json:"cause,omitempty"` // of the first failure
}

// resolveConflicts resolves the selected conflicts by the fields "keep" and "of". "count" is how many the user has
// agreed to: if there are more by now, nothing is done. One that fails does not stop the others.
func resolveConflicts(r *http.Request, client *control.Client) (any, error) {
	ch := choice{r.FormValue("keep"), r.FormValue("of")}
	if !slices.Contains([]string{"both", "newer", "node", "version"}, ch.keep) {
		return nil, fmt.Errorf("keep %q: want both, newer, node or version: %w", ch.keep, control.ErrBadArgument)
	}
	below := ""
	if len(r.Form["path"]) == 1 { // spares a search of the whole folder
		below = r.FormValue("path")
	}
	all, err := control.ListConflicts(r.Context(), client, below)
	if err != nil {
		return nil, err
	}
	list := selected(r, all)
	if synced, _ := strconv.Atoi(r.FormValue("count")); len(list) > synced {
		return nil, errors.New("new conflicts have appeared, so nothing was resolved: check the list, and try again")
	}
	var done resolution
	for _, c := range control.InResolvingOrder(list) {
		err := ch.resolve(r.Context(), client, c)
		switch {
		case err == nil:
			done.Resolved++
		case errors.Is(err, control.ErrNoDaemon) || r.Context().Err() != nil:
			return nil, fmt.Errorf("stopped after %d of %d conflicts: %w", done.Resolved, len(list), err)
		default:
			done.Failed++
			cause := control.ErrorText(err)
			if !strings.Contains(cause, " "+c.Path) && !strings.HasPrefix(cause, c.Path) {
				cause = c.Path + ": " + cause
			}
			done.Cause = cmp.Or(done.Cause, cause)
		}
	}
	return done, nil
}

// sides are two versions of a text, side by side.
type sides struct {
	Conflict control.Conflict `json:"conflict"`       // with their hashes, by which a merge names them
	Base     bool             `json:"base"`           // their common base is known
	Parts    []part           `json:"parts,omitzero"` // nil if one is no text, or too long
}

type part struct {
	Mine     string `json:"mine"`
	Theirs   string `json:"theirs"`
	ByMine   bool   `json:"by_mine"`
	ByTheirs bool   `json:"by_theirs"`
}

// merge aligns the current version of a file with its conflict copy "path".
func merge(r *http.Request, client *control.Client) (any, error) {
	ctx, path := r.Context(), r.FormValue("path")
	one, err := control.GetConflict(ctx, client, path)
	if err != nil {
		return nil, err
	}
	one = control.SplitAsCopy(one)
	one.Copies = slices.DeleteFunc(one.Copies, func(v control.ConflictVersion) bool { return v.Path != path })
	if one.Mine == nil || len(one.Copies) != 1 {
		return nil, fmt.Errorf("%s: the conflict no longer has two versions to compare", path)
	}
	if one.Mine.Text != "yes" || one.Copies[0].Text != "yes" {
		return sides{Conflict: one}, nil
	}
	var mine, theirs, base bytes.Buffer
	if err := control.ConflictText(ctx, client, one.Mine.Path, &mine); err != nil {
		return nil, err
	}
	if err := control.ConflictText(ctx, client, path, &theirs); err != nil {
		return nil, err
	}
	out := sides{Conflict: one, Base: control.ConflictBase(ctx, client, path, &base) == nil}
	var from []byte
	if out.Base {
		from = append([]byte{}, base.Bytes()...)
	}
	if !utf8.Valid(mine.Bytes()) || !utf8.Valid(theirs.Bytes()) {
		return nil, fmt.Errorf("%s is not UTF-8: merge it with resonate conflicts resolve %s -merge-cmd CMD", one.Path, display.ShellPath(one.Path))
	}
	if out.Parts, err = align(from, mine.Bytes(), theirs.Bytes()); err != nil {
		return nil, fmt.Errorf("compare the versions of %s: %w", one.Path, err)
	}
	return out, nil
}

// align is textmerge.Sides for texts in UTF-8.
func align(base, mine, theirs []byte) ([]part, error) {
	parts, err := textmerge.Sides(base, mine, theirs)
	out := []part{}
	for _, p := range parts {
		out = append(out, part{string(p.Mine), string(p.Theirs), p.ByMine, p.ByTheirs})
	}
	return out, err
}

// alignTexts aligns the three texts of a JSON body. With it, the page brings a change of a file into an unsaved merge.
func alignTexts(r *http.Request, _ *control.Client) (any, error) {
	const maxBody = 8 * textmerge.MaxBytes // with room for escapes
	var texts struct{ Base, Mine, Theirs string }
	if err := json.NewDecoder(io.LimitReader(r.Body, maxBody)).Decode(&texts); err != nil {
		return nil, fmt.Errorf("read the texts: %w", err)
	}
	return align([]byte(texts.Base), []byte(texts.Mine), []byte(texts.Theirs))
}
