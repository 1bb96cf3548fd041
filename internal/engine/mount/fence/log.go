package fence

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"resonate/internal/folder/statefile"
	"resonate/merkle"
	"resonate/pkg/fs/durable"
)

// This file stores the sections of fence.go in an append-only file. A line is written only if the file lacks it, and is
// kept for a moment after its section ends, so that a database's repeated transactions cause no writes.

// The kinds of lines: see docs/formats.md.
const (
	pathLine      = "path"
	tokenLine     = "token"
	overtakenLine = "overtaken"
)

// A logRecord is one line of the log. It says of the lock of a file that a path was changed under it, which token it
// has, or that another node has continued without its changes.
type logRecord struct {
	kind, lock, path string
	token            merkle.Token
}

func encode(lines []logRecord) (text []byte) {
	for _, l := range lines {
		text = statefile.Fences.AppendLine(text, l.kind, l.lock, l.path, l.token.Generation, l.token.Index)
	}
	return text
}

// decode parses the lines of the log. It skips a line that it cannot read, which a crash has cut short.
func decode(text string) (lines []logRecord) {
	for text := range strings.Lines(text) {
		var l logRecord
		_, err := fmt.Sscanf(text, statefile.Fences.Format, &l.kind, &l.lock, &l.path, &l.token.Generation, &l.token.Index)
		if err == nil && strings.HasSuffix(text, "\n") {
			lines = append(lines, l)
		}
	}
	return lines
}

// A log is the file of a Table. It may still list paths that the table has dropped, but never lacks one.
type log struct {
	name     string
	file     *os.File                // nil: not open
	has      map[logRecord]time.Time // when each line was last needed
	unsynced bool
	unnamed  bool // the name of the file may not be on the disk
	tidied   time.Time
}

func (g *log) read() ([]logRecord, error) {
	g.has = make(map[logRecord]time.Time)
	text, err := os.ReadFile(g.name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	lines := decode(string(text))
	for _, l := range lines {
		g.has[l] = time.Time{}
	}
	return lines, err
}

func (g *log) close() {
	if g.file != nil {
		g.file.Close()
		g.file = nil
	}
}

// append adds the lines that the file lacks.
func (g *log) append(lines []logRecord, now time.Time) (err error) {
	lines = slices.DeleteFunc(lines, func(l logRecord) bool {
		_, has := g.has[l]
		if has {
			g.has[l] = now
		}
		return has
	})
	if len(lines) == 0 {
		return nil
	}
	text := encode(lines)
	if g.file == nil {
		if g.file, err = os.OpenFile(g.name, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600); err != nil {
			return err
		}
		g.unnamed, text = true, append([]byte("\n"), text...) // the last line may be cut short
	}
	if _, err := g.file.Write(text); err != nil {
		g.close()
		return err
	}
	for _, l := range lines {
		g.has[l] = now
		g.unsynced = g.unsynced || l.kind != tokenLine // a token only orders two lost locks: no fsync
	}
	return nil
}

func (g *log) sync() (err error) {
	if !g.unsynced || g.file == nil {
		return nil
	}
	if err = g.file.Sync(); err == nil && g.unnamed {
		err = durable.SyncDir(filepath.Dir(g.name))
	}
	if err == nil {
		g.unsynced, g.unnamed = false, false
	}
	return err
}

func (g *log) isDue(now time.Time) bool { return len(g.has) > 0 && now.Sub(g.tidied) >= keepTime }

// manyTokens is the number of lines with outdated lock tokens at which the log is rewritten.
const manyTokens = 10000

// tidy rewrites the file without the lines that were not needed within keepTime. Outdated tokens alone cause a rewrite
// only when there are manyTokens of them.
func (g *log) tidy(needed []logRecord, now time.Time) error {
	g.tidied = now
	for _, l := range needed {
		if _, has := g.has[l]; has {
			g.has[l] = now
		}
	}
	var kept []logRecord
	tokens := 0
	for l, used := range g.has {
		if now.Sub(used) < keepTime {
			kept = append(kept, l)
		} else if l.kind == tokenLine {
			tokens++
		}
	}
	if len(kept) > 0 && len(kept)+tokens == len(g.has) && tokens < manyTokens {
		return nil
	}
	slices.SortFunc(kept, func(a, b logRecord) int { return a.token.Compare(b.token) }) // the last token counts
	return g.compact(kept)
}

// compact replaces the file by one with these lines.
func (g *log) compact(lines []logRecord) (err error) {
	if len(g.has) == 0 {
		return nil
	}
	g.close()
	if len(lines) > 0 {
		err = durable.ReplaceFile(g.name, encode(lines))
	} else if err = os.Remove(g.name); err == nil || errors.Is(err, fs.ErrNotExist) {
		err = durable.SyncDir(filepath.Dir(g.name))
	}
	if err != nil {
		return err
	}
	before := maps.Clone(g.has)
	clear(g.has)
	for _, l := range lines {
		g.has[l] = before[l]
	}
	g.unsynced = false
	return nil
}
