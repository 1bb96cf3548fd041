package sim

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// In a cluster with the option "editors", programs keep documents and databases open. This file has the steps of their
// users. A step that makes no sense, such as the save of a document that is not open, does nothing.

// A program has one document or database open.
type program struct {
	node *node
	path string
	busy bool // it is saving

	database *connection // nil for a document

	file    *os.File // nil while it saves
	content string   // as it was loaded or last saved
	locks   bool     // it has a lock file
	shares  bool     // another program has had the same lock file, and may have deleted it
	reader  bool     // it closes the file as soon as it has read or written it
	renamed bool     // it has saved by rename, so the file that it has read is gone, with the trace of that read
}

func isDatabase(name string) bool { return path.Ext(name) == ".db" }

// isScratch reports whether a file is a program's temporary file or lock file, or a conflict copy of one.
func isScratch(name string) bool {
	return path.Ext(name) == ".tmp" || strings.HasPrefix(path.Base(name), ".~lock")
}

// fileSteps need a path that no program of the node has open, and programSteps one that is open.
var (
	fileSteps = map[string]func(*editors, *node, step){
		"create": (*editors).create, "empty": (*editors).create, "remove": (*editors).remove, "move": (*editors).move,
		"open": (*editors).open,
	}
	programSteps = map[string]func(*editors, *program, step){
		"save": (*editors).save, "commit": (*editors).commit, "checkpoint": (*editors).checkpoint, "close": (*editors).close,
	}
)

// step takes a user's step. It returns false for one that any script can take.
func (e *editors) step(n *node, s step) bool {
	onFile, inProgram := fileSteps[s.verb], programSteps[s.verb]
	if onFile == nil && inProgram == nil {
		return false
	}
	i := slices.IndexFunc(e.programs, func(p *program) bool { return p.node == n && p.path == s.arg(0) })
	switch {
	case i < 0 && onFile != nil:
		e.c.note("%s: %s", n.name, s)
		onFile(e, n, s)
	case i >= 0 && inProgram != nil:
		for e.programs[i].busy {
			time.Sleep(10 * time.Millisecond)
		}
		e.c.note("%s: %s", n.name, s)
		inProgram(e, e.programs[i], s)
	}
	return true
}

// newDocument returns a text that shares nothing with others. Only those named *.txt can be merged.
func newDocument(s step) string {
	word, size := s.arg(1), 200
	if s.has("long") {
		size = 40 << 10
	}
	padding := []byte(strings.Repeat(word+" ", size/4))
	if path.Ext(s.arg(0)) != ".txt" {
		var seed [32]byte
		copy(seed[:], word)
		_, _ = rand.NewChaCha8(seed).Read(padding) // it cannot fail
		padding[0] = 0
	}
	return text{[3]string{word, word, word}, string(padding)}.String()
}

// documentLines returns the line of each part.
func documentLines(content string) []string {
	parts := strings.SplitN(content, partEnd, 4)
	return parts[:len(parts)-1]
}

// reuseAfter is how long a user takes to use the name of a deleted file again. To do both at once is a way to save.
const reuseAfter = time.Second

func (e *editors) create(n *node, s step) {
	name, content := s.arg(0), ""
	time.Sleep(time.Until(e.removedAt[n.abs(name)].Add(reuseAfter)))
	if isDatabase(name) {
		content = string(newDatabase())
	} else if s.verb == "create" {
		content = newDocument(s)
	}
	e.c.must(os.MkdirAll(n.abs(path.Dir(name)), 0o755))
	if write(n.abs(name), os.O_CREATE|os.O_EXCL, content) == nil {
		e.noteCreated(n, name)
	}
}

func (e *editors) remove(n *node, s step) {
	name := s.arg(0)
	if lines := linesAt(n, name); os.Remove(n.abs(name)) == nil {
		e.removedAt[n.abs(name)] = time.Now()
		e.noteRemoved(n, name, lines)
	}
}

// move gives a document a name that was never used.
func (e *editors) move(n *node, s step) {
	from, to := s.arg(0), s.arg(1)
	if lines := linesAt(n, from); len(lines) > 0 {
		e.c.must(os.MkdirAll(n.abs(path.Dir(to)), 0o755))
		e.c.must(os.Rename(n.abs(from), n.abs(to)))
		e.noteMoved(from, to, lines)
	}
}

func (e *editors) open(n *node, s step) {
	p := &program{node: n, path: s.arg(0), locks: s.has("lock"), reader: s.has("reader")}
	var err error
	if isDatabase(p.path) {
		if p.database, err = connect(n.abs(p.path)); err == nil && p.database.frames > 0 {
			e.name(p.path).sharedLog = true
		}
	} else {
		err = p.load()
	}
	if err == nil {
		e.noteOpened(p)
		e.programs = append(e.programs, p)
	} else if !errors.Is(err, os.ErrNotExist) {
		e.c.must(err)
	}
}

func (p *program) load() (err error) {
	if p.reader {
		content, err := os.ReadFile(p.node.abs(p.path))
		p.content = string(content)
		return err
	}
	if p.file, err = os.OpenFile(p.node.abs(p.path), os.O_RDWR, 0); err != nil {
		return err
	}
	content, err := io.ReadAll(p.file)
	p.content = string(content)
	return errors.Join(err, p.lock())
}

func (p *program) beside(name string) string {
	return filepath.Join(p.node.abs(path.Dir(p.path)), name)
}

func (p *program) lockFile() string { return p.beside(".~lock." + path.Base(p.path) + "#") }

func (p *program) lock() error {
	if !p.locks {
		return nil
	}
	return write(p.lockFile(), os.O_CREATE|os.O_TRUNC, fmt.Sprintf(",user,%s,%s;", p.node.name, time.Now().Format("02.01.2006 15:04")))
}

// release closes the document, and deletes its lock file.
func (p *program) release() {
	if p.locks {
		_ = os.Remove(p.lockFile()) // else the other user's program has deleted it
	}
	if p.file != nil {
		p.node.c.must(p.file.Close())
		p.file = nil
	}
}

// save changes one part of the document, beside the script. The program closes the file, takes its time, writes by
// path, and opens the file again without reading it.
func (e *editors) save(p *program, s step) {
	if p.database != nil {
		return
	}
	content := newDocument(s)
	if old := documentLines(p.content); len(old) > 0 {
		part := number(s.arg(2)) % len(old)
		content = strings.Replace(p.content, old[part], documentLines(content)[part], 1)
	}
	length, gap := duration(s.option("takes")), duration(s.option("gap"))
	p.busy = true
	begun := e.beginSave(p, s)
	p.release()
	e.c.must(p.lock())
	finish := p.beginWrite(s, content)
	e.c.clients.Go(func() {
		defer func() { p.busy = false }()
		sleep(e.c.ctx.Done(), length)
		e.c.note("%s has saved %s", p.node.name, s)
		e.noteSaved(p, begun, documentLines(content))
		e.c.must(finish())
		if p.content, p.renamed = content, p.renamed || !s.has("inplace"); p.reader {
			return
		}
		if gap > 0 {
			time.Sleep(gap)
		}
		p.file, _ = os.OpenFile(p.node.abs(p.path), os.O_RDWR, 0) // else a peer has just renamed it
	})
}

// beginWrite does what a save does at its start, and returns what it does at its end.
func (p *program) beginWrite(s step, content string) (finish func() error) {
	target, temp := p.node.abs(p.path), p.beside("lu"+s.arg(1)+".tmp")
	switch {
	case s.has("inplace"):
		return func() error { return write(target, os.O_CREATE|os.O_TRUNC, content) }
	case s.has("late"):
		return func() error { return errors.Join(write(temp, os.O_CREATE|os.O_EXCL, content), os.Rename(temp, target)) }
	}
	f, errOpen := os.OpenFile(temp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	return func() error {
		_, err := f.WriteString(content)
		return errors.Join(errOpen, err, f.Close(), os.Rename(temp, target))
	}
}

func (e *editors) commit(p *program, s step) {
	if p.database != nil {
		loaded := p.database.rows()
		e.c.must(p.database.insert(number(s.arg(2)), s.arg(1)))
		e.noteWritten(p.node, p.path, loaded, p.database.rows())
	}
}

func (e *editors) checkpoint(p *program, _ step) {
	if p.database != nil {
		e.c.must(p.database.checkpoint())
	}
}

func (e *editors) close(p *program, s step) {
	if p.database != nil {
		e.c.must(p.database.close(duration(s.option("takes"))))
	}
	p.release()
	e.programs = slices.DeleteFunc(e.programs, func(other *program) bool { return other == p })
}
