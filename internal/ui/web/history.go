package web

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"

	"resonate/internal/control"
)

// maxFound is how many versions a search in this machine's history returns.
const maxFound = 100

// found is the result of such a search.
type found struct {
	Kept []control.HistoryVersion `json:"kept"` // the newest first
	More int                      `json:"more"`
}

// searchHistory searches this machine's history for paths that contain "search".
func searchHistory(r *http.Request, client *control.Client) (any, error) {
	kept, err := control.ListHistory(r.Context(), client, "")
	matches := searcher(r)
	kept = slices.DeleteFunc(kept, func(k control.HistoryVersion) bool { return !matches(k.Path) })
	slices.SortStableFunc(kept, func(a, b control.HistoryVersion) int { return b.Time.Compare(a.Time) })
	shown := min(len(kept), maxFound)
	return found{append([]control.HistoryVersion{}, kept[:shown]...), len(kept) - shown}, err
}

// lastPaths is how many paths of each history the page sums up, unless the user asks for all.
const lastPaths = 1000

// A historyPage is a page of what this machine and its peers keep at and below a path.
type historyPage struct {
	Rows    []historyRow `json:"rows"` // the newest first
	Offset  int          `json:"offset"`
	Total   int          `json:"total"`
	Partial bool         `json:"partial,omitempty"` // the rows sum up only the paths that have changed last
	Unasked []string     `json:"unasked"`
}

// A historyRow is one version of the path itself, or sums up the versions of a path below it.
type historyRow struct {
	Version  control.Version `json:"version"` // the newest; for a directory only Path, Kind and Time
	Versions int             `json:"versions"`
	Deleted  bool            `json:"deleted"` // the path is not in the folder now
	// DeletedBelow counts the deleted files in a directory.
	DeletedBelow int `json:"deleted_below"`
}

// browseHistory lists the versions of "path", and the names directly below it that have versions. With "search" it
// lists the matching files at any depth instead. Without that, and without "all", it reads only lastPaths paths.
func (s *Server) browseHistory(r *http.Request, client *control.Client) (any, error) {
	top := r.FormValue("path")
	paths := lastPaths
	if r.FormValue("search") != "" || r.FormValue("all") == "true" {
		paths = 0
	}
	all, err := s.history.get(r, paths, func() (control.AllHistory, error) {
		return versionsAt(r.Context(), client, top, paths)
	})
	if err != nil {
		return nil, err
	}
	rows := historyRows(all.Versions, top, searcher(r), r.FormValue("search") != "")
	page := historyPage{Total: len(rows), Partial: all.More, Unasked: append([]string{}, all.Unasked...)}
	page.Rows, page.Offset = pageOf(r, rows)
	var deleted control.DeletedFiles
	if slices.ContainsFunc(page.Rows, func(row historyRow) bool { return row.Version.Kind == "directory" }) {
		if all.More {
			paths = pageSize + 1 // as on the first page of deleted files
		}
		deleted, _ = s.deletedFiles(r, client, paths) // the versions are useful without these counts
	}
	for i, row := range page.Rows {
		page.Rows[i].DeletedBelow = countBelow(deleted.Files, row.Version.Path)
		_, err := client.Tree(r.Context(), control.TreeQuery{Path: row.Version.Path, Limit: 1})
		page.Rows[i].Deleted = errors.Is(err, control.ErrNotFound)
	}
	return page, nil
}

// versionsAt lists the versions of the last paths at and below top, or with 0 of all. Those of a file include its
// discarded conflict copies, which the history keeps under their own names.
func versionsAt(ctx context.Context, client *control.Client, top string, paths int) (control.AllHistory, error) {
	var all control.AllHistory
	var err error
	if paths == 0 {
		all, err = control.ListAllHistory(ctx, client, top)
	} else {
		all, err = control.LastVersions(ctx, client, top, paths)
	}
	if err != nil || top == "" {
		return all, err
	}
	copies, err := control.ConflictCopies(ctx, client, top)
	for _, k := range copies {
		if !slices.ContainsFunc(all.Versions, func(v control.Version) bool { return v.StoredAs == k.Path }) {
			all.Versions = append(all.Versions, control.Version{HistoryVersion: k, StoredAs: k.Path})
		}
	}
	return all, err
}

// historyRows groups versions, which are sorted by path and then the newest first. Unless flat is set, a directory
// stands for everything in it. A version that several machines keep counts once, and this machine's copy is preferred.
func historyRows(versions []control.Version, top string, matches func(string) bool, flat bool) []historyRow {
	var rows []historyRow
	below := map[[2]string]int{} // the row of each path and kind below top
	for _, v := range distinct(versions) {
		if !matches(v.Path) {
			continue
		}
		if start := len(top) + 1; !flat && start < len(v.Path) {
			if end := strings.IndexByte(v.Path[start:], '/'); end >= 0 {
				v = control.Version{Path: v.Path[:start+end], Kind: "directory", Time: v.Time}
			}
		}
		key := [2]string{v.Path, v.Kind}
		i, known := below[key]
		if !known || v.Path == top || v.Path == v.StoredAs {
			i, below[key] = len(rows), len(rows)
			rows = append(rows, historyRow{Version: v})
		}
		if rows[i].Versions++; v.Time.After(rows[i].Version.Time) {
			rows[i].Version = v
		}
	}
	slices.SortStableFunc(rows, func(a, b historyRow) int { return b.Version.Time.Compare(a.Version.Time) })
	return rows
}

// distinct merges successive versions of a path that different machines keep with the same size and mtime.
func distinct(versions []control.Version) (out []control.Version) {
	for _, v := range versions {
		last := len(out) - 1
		switch {
		case last < 0 || out[last].Path != v.Path || out[last].Peer == v.Peer || out[last].Size != v.Size || !out[last].MTime.Equal(v.MTime):
			out = append(out, v)
		case v.Peer == "":
			out[last] = v
		}
	}
	return out
}
