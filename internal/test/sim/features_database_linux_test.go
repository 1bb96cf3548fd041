package sim

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"resonate/internal/engine/merge/checkpoint"
	"resonate/internal/test/walfile"
)

// These steps imitate a program with an SQLite database in WAL mode. Its log is one that SQLite would accept. The
// first page is the header, and each further page is one row.

// databaseStep takes the steps that begin with "sql".
func (n *node) databaseStep(s step) (any, error) {
	if !strings.HasPrefix(s.verb, "sql-") {
		return nil, errNoCommand
	}
	path := n.abs(s.arg(0))
	if s.verb == "sql-create" && slices.Contains(s.args[1:], "sized") {
		return nil, os.WriteFile(path, walfile.FirstPage(1), 0o644)
	}
	if s.verb == "sql-create" {
		return nil, os.WriteFile(path, []byte(n.c.feature.content("SQL:")+strings.Repeat("\x00", walfile.PageSize-16)), 0o644)
	}
	if s.verb == "sql-rows" {
		return rowsIn(path)
	}
	pages, log, err := readDatabase(path)
	if err != nil {
		return nil, err
	}
	switch s.verb {
	case "sql-insert":
		next := len(pages)/walfile.PageSize + 1
		if checkpoint.SizeInHeader(pages) > 0 {
			log = walfile.Append(log, 1, walfile.FirstPage(next), 0)
		}
		return nil, os.WriteFile(path+"-wal", walfile.Append(log, next, []byte(s.arg(1)), next), 0o644)
	case "sql-checkpoint":
		return nil, overwriteInPlace(path, pages)
	case "sql-close":
		if slices.Contains(s.args[1:], "padded") {
			pages = append(pages, make([]byte, 8*walfile.PageSize)...)
		}
		err := errors.Join(overwriteInPlace(path, pages), os.Remove(path+"-wal"))
		if open := n.c.feature.open[n]; open != nil {
			delete(n.c.feature.open, n)
			err = errors.Join(err, open.Close())
		}
		return nil, err
	}
	return nil, errNoCommand
}

// rowsIn returns the rows of a database and its conflict copies, such as "a+b,a+c", sorted by database.
func rowsIn(database string) (string, error) {
	paths, err := filepath.Glob(database + "*")
	var all []string
	for _, path := range slices.DeleteFunc(paths, func(path string) bool { return strings.HasSuffix(path, "-wal") }) {
		pages, _, readErr := readDatabase(path)
		if err = errors.Join(err, readErr); err == nil {
			rows := strings.FieldsFunc(string(pages[walfile.PageSize:]), func(r rune) bool { return r == 0 })
			all = append(all, strings.Join(rows, "+"))
		}
	}
	slices.Sort(all)
	return strings.Join(all, ","), err
}

// readDatabase returns a database with the commits of its log, and that log.
func readDatabase(path string) (pages, log []byte, err error) {
	if log, err = os.ReadFile(path + "-wal"); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, nil, err
	}
	pages, err = os.ReadFile(path)
	if commits, ok := checkpoint.ParseWAL(log); ok {
		pages = append(pages, make([]byte, commits.Size)...)[:commits.Size]
		commits.Apply(pages, 0)
	}
	return pages, log, err
}

func overwriteInPlace(path string, data []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	return errors.Join(err, f.Close())
}
