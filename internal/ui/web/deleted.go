package web

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/pkg/appfiles"
	"resonate/pkg/text/namesearch"
)

// A deletedPage is a page of what was deleted below a directory.
type deletedPage struct {
	Rows    []deletedRow `json:"rows"` // the newest first
	Offset  int          `json:"offset"`
	Total   int          `json:"total"`
	More    bool         `json:"more,omitempty"` // there may be older rows than those in Total
	Unasked []string     `json:"unasked"`
}

// A deletedRow is a deleted file, or a directory with the files that were deleted with it.
type deletedRow struct {
	Deleted control.DeletedFile `json:"deleted"` // of a directory: its path, with the time and the node of its last file
	IsDir   bool                `json:"is_dir"`
	Files   int                 `json:"files"`
	Kept    int                 `json:"kept"` // how many of them a reachable history has
	Bytes   int64               `json:"bytes"`

	key string // for the natural order
}

// deletedFiles returns the files of the last rows below "path", or with 0 all deleted files.
func (s *Server) deletedFiles(r *http.Request, client *control.Client, rows int) (control.DeletedFiles, error) {
	return s.deleted.get(r, rows, func() (control.DeletedFiles, error) {
		if rows == 0 {
			return control.ListDeleted(r.Context(), client, r.FormValue("path"))
		}
		return control.LastDeleted(r.Context(), client, r.FormValue("path"), rows)
	})
}

// listDeleted lists what was deleted below "path". With "search" it lists the matching files, each by itself, and
// only then the swap files of editors.
func (s *Server) listDeleted(r *http.Request, client *control.Client) (any, error) {
	wanted := 0
	if r.FormValue("search") == "" {
		wanted = offsetOf(r) + pageSize + 1
	}
	all, err := s.deletedFiles(r, client, wanted)
	rows := deletedRows(all.Files, namesearch.Parse(r.FormValue("search")))
	page := deletedPage{Total: len(rows), More: all.More, Unasked: append([]string{}, all.Unasked...)}
	page.Rows, page.Offset = pageOf(r, rows)
	return page, err
}

func deletedRows(files []control.DeletedFile, search namesearch.Query) (rows []deletedRow) {
	dirs := map[string]int{} // the row of each
	for _, f := range files {
		if !search.Matches(f.Path) || len(search) == 0 && appfiles.IsSwapFile(f.Path) {
			continue
		}
		kept, isDir := f.Version, f.Directory != "" && len(search) == 0
		if isDir {
			f.Path, f.Version = f.Directory, nil
		}
		i, known := dirs[f.Directory]
		if !known || !isDir {
			i, dirs[f.Directory] = len(rows), len(rows)
			rows = append(rows, deletedRow{Deleted: f, IsDir: isDir, key: namesearch.Key(f.Path)})
		}
		row := &rows[i]
		if row.Files++; f.Time.After(row.Deleted.Time) {
			row.Deleted = f
		}
		if kept != nil {
			row.Kept, row.Bytes = row.Kept+1, row.Bytes+kept.Size
		}
	}
	shown := func(row deletedRow) time.Time { return row.Deleted.Time.Truncate(time.Second) }
	slices.SortFunc(rows, func(a, b deletedRow) int {
		return cmp.Or(shown(b).Compare(shown(a)), strings.Compare(a.key, b.key))
	})
	return rows
}

// countBelow counts the files below a directory, except swap files. They are sorted by path.
func countBelow(files []control.DeletedFile, dir string) (n int) {
	byPath := func(f control.DeletedFile, path string) int { return strings.Compare(f.Path, path) }
	first, _ := slices.BinarySearchFunc(files, dir+"/", byPath)
	end, _ := slices.BinarySearchFunc(files, dir+string('/'+1), byPath)
	for _, f := range files[first:end] {
		if !appfiles.IsSwapFile(f.Path) {
			n++
		}
	}
	return n
}
