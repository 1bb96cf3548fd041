package sim

import (
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"resonate/internal/control"
	"resonate/internal/folder"
)

// editors are the programs of a cluster, and the judge of their work. Each save and each commit adds a line that no
// other has. It stays in the folder until a user who has loaded it replaces or deletes it.
type editors struct {
	c        *cluster
	programs []*program
	lines    map[string]*savedLine
	names    map[string]*nameUse // since the last "agree"
	synced   map[string]string   // the files at the last "agree"

	removedAt map[string]time.Time // by absolute path
}

// A savedLine is a line of a document, or a row of a database.
type savedLine struct {
	path     string          // where a user last put it
	names    map[string]bool // that users have given its document; all lines of that share the map
	former   []string        // the names from which users have moved it: a deletion there has not seen the move
	replaced bool
	deleted  bool
	unseenBy string // the node whose save last overwrote it without having loaded it
}

// A nameUse is what users have done under one name.
type nameUse struct {
	newest    []string // the lines that the last of them has left
	last      *node    // of that user; nil if there is none
	contested bool     // one of them had not loaded the newest version
	vacated   bool     // a file was deleted or moved away
	locked    bool     // a program has made a lock file
	sharedLog bool     // a program has loaded another's log, so both may take a checkpoint of it
}

func newEditors(c *cluster) *editors {
	return &editors{c: c, lines: map[string]*savedLine{}, names: map[string]*nameUse{}, removedAt: map[string]time.Time{}}
}

func (e *editors) name(path string) *nameUse {
	if e.names[path] == nil {
		e.names[path] = &nameUse{newest: linesOf(path, func(path string) string { return e.synced[path] })}
	}
	return e.names[path]
}

// peek returns the content of a file, and leaves its atime alone. A missing file is empty.
func peek(path string) string {
	f, err := os.OpenFile(path, os.O_RDONLY|unix.O_NOATIME, 0)
	if err != nil {
		return ""
	}
	defer f.Close()
	content, _ := io.ReadAll(f) // else lines are missing, which is a fault
	return string(content)
}

// peekAll returns the regular files of a node's folder.
func peekAll(n *node) map[string]string {
	files := map[string]string{}
	n.c.must(filepath.WalkDir(n.dir, func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.Name() == folder.StateDir:
			return fs.SkipDir
		case !entry.IsDir() && !strings.HasSuffix(path, ".db-shm"): // each machine has its own
			files[path[len(n.dir)+1:]] = peek(path)
		}
		return nil
	}))
	return files
}

// linesOf returns what a program would show for a path.
func linesOf(path string, read func(path string) string) []string {
	switch {
	case isDatabase(path):
		return recoverDatabase([]byte(read(path)), []byte(read(path+"-wal"))).rows()
	case isScratch(path), isDatabase(strings.TrimSuffix(strings.TrimSuffix(path, "-wal"), "-shm")):
		return nil
	}
	return documentLines(read(path))
}

func linesAt(n *node, path string) []string {
	return linesOf(path, func(path string) string { return peek(n.abs(path)) })
}

// noteWritten records that a user who had loaded some lines has left others.
func (e *editors) noteWritten(n *node, path string, loaded, left []string) {
	use := e.name(path)
	// No line shows whether the user has seen what another did to leave nothing.
	unknown := len(loaded) == 0 && use.last != nil && use.last != n
	use.contested = use.contested || unknown || !slices.Equal(loaded, use.newest)
	use.newest, use.last = left, n
	names := map[string]bool{}
	for _, line := range loaded {
		if l := e.lines[line]; l != nil {
			names = l.names
			l.replaced = l.replaced || len(left) > 0 && !slices.Contains(left, line)
		}
	}
	names[path] = true
	for _, line := range left {
		if e.lines[line] == nil {
			e.lines[line] = &savedLine{path: path, names: names}
		}
	}
}

func (e *editors) noteCreated(n *node, path string) { e.noteWritten(n, path, nil, linesAt(n, path)) }

// noteOpened is called before p joins the programs. A lock file is synced, so the programs on a document share it.
func (e *editors) noteOpened(p *program) {
	use := e.name(p.path)
	for _, other := range e.programs {
		other.shares = other.shares || p.locks && other.path == p.path
	}
	p.shares, use.locked = use.locked, use.locked || p.locks
}

// A saveStart is what showed at the start of a save that a program was at work on the document.
type saveStart struct {
	daemon *daemon // that was running; nil: none
	shows  bool    // a version waited for the program, or it has a lock file of its own, or a temporary file, or its read
}

func (e *editors) beginSave(p *program, s step) (start saveStart) {
	if p.node.daemon.serving {
		start.daemon = p.node.daemon
	}
	waits := slices.ContainsFunc(p.node.status().Problems, func(problem control.Problem) bool {
		return problem.Path == p.path && strings.HasPrefix(problem.Cause, "in use by another program")
	})
	start.shows = waits || p.locks && !p.shares || !s.has("late") && !s.has("inplace") || p.reader && !p.renamed && !p.node.noATime
	return start
}

// noteSaved is called just before a program's save replaces the file. No daemon can tell a save that nothing has
// shown from one that was made on the version which it replaces, so that may overwrite it.
func (e *editors) noteSaved(p *program, start saveStart, left []string) {
	loaded := documentLines(p.content)
	current := linesAt(p.node, p.path)
	changes := func(line string) bool { return slices.Contains(loaded, line) && !slices.Contains(left, line) }
	// A text shows it by itself, if the save changes a line that the unseen version has left alone.
	shows := start.shows || p.reader && filepath.Ext(p.path) == ".txt" && slices.ContainsFunc(current, changes)
	seen := shows && start.daemon == p.node.daemon && start.daemon.serving
	for _, line := range current {
		if l := e.lines[line]; l != nil && !slices.Contains(loaded, line) {
			l.unseenBy, l.replaced = p.node.name, l.replaced || !seen
		}
	}
	e.noteWritten(p.node, p.path, loaded, left)
}

// noteRemoved takes a user to know the file that the user deletes.
func (e *editors) noteRemoved(n *node, path string, lines []string) {
	e.noteWritten(n, path, lines, nil)
	e.name(path).vacated = true
	for _, line := range lines {
		if l := e.lines[line]; l != nil && !slices.Contains(l.former, path) {
			l.deleted = true
		}
	}
}

// noteMoved counts a move as saved work: it outlasts a deletion under the old name.
func (e *editors) noteMoved(from, to string, lines []string) {
	e.name(from).contested, e.name(from).vacated, e.name(to).contested = true, true, true
	for _, line := range lines {
		if l := e.lines[line]; l != nil {
			l.path, l.names[to], l.former, l.deleted = to, true, append(l.former, from), false
		}
	}
}

// deliver waits until each uncontested version is on all nodes but one on which a program has the file open.
func (e *editors) deliver() {
	if e == nil {
		panic(misspelling("the cluster has no editors"))
	}
	e.c.awaitCalm()
	for begun := time.Now(); len(e.c.Faults) == 0; time.Sleep(time.Second + time.Since(begun)/2) {
		n, path := e.undelivered()
		if n == nil {
			return
		}
		if time.Since(begun) > agreeWithin {
			e.c.failAt("undelivered", path, "%s has %q at %s, which is not open there; want %q%s",
				n.name, linesAt(n, path), path, e.names[path].newest, troubles(n.status()))
		}
	}
}

func (e *editors) undelivered() (*node, string) {
	for _, path := range slices.Sorted(maps.Keys(e.names)) {
		open := slices.DeleteFunc(slices.Clone(e.programs), func(p *program) bool { return p.path != path })
		if e.names[path].contested || len(open) > 1 {
			continue
		}
		for _, n := range e.c.nodes {
			if (len(open) == 0 || open[0].node != n) && !slices.Equal(linesAt(n, path), e.names[path].newest) {
				return n, path
			}
		}
	}
	return nil, ""
}

// agree closes all programs, waits for rest, and judges the folders.
func (e *editors) agree() {
	c := e.c
	if len(c.nodes) == 0 {
		panic(misspelling("there is no node"))
	}
	c.awaitCalm()
	for _, p := range slices.Clone(e.programs) {
		e.step(p.node, step{"close", []string{p.path}})
	}
	if err := c.awaitRest(); err != nil {
		c.failAt("restless", c.troubledPath(), "%v", err)
	}
	files := peekAll(c.nodes[0])
	for _, n := range c.nodes[1:] {
		if other := peekAll(n); !maps.Equal(other, files) {
			c.fail("unequal", "%s has %s, and %s has %s", n.name, describe(other), c.nodes[0].name, describe(files))
		}
	}
	e.checkKept(files)
	e.checkDatabases(files)
	e.checkCopies(files)
	e.synced = files
	clear(e.names)
}

// describe lists files with their lines.
func describe(files map[string]string) string {
	var words []string
	for _, path := range slices.Sorted(maps.Keys(files)) {
		lines := linesOf(path, func(path string) string { return files[path] })
		words = append(words, conflictTag.ReplaceAllString(path, ".conflict")+"=["+strings.Join(lines, ", ")+"]")
	}
	return strings.Join(words, " ")
}

// checkKept wants each line under a name of its document, or in a conflict copy of that.
func (e *editors) checkKept(files map[string]string) {
	found := map[string][]string{}
	for path := range files {
		for _, line := range linesOf(path, func(path string) string { return files[path] }) {
			found[line] = append(found[line], conflictTag.ReplaceAllString(path, ""))
		}
	}
	for _, line := range slices.Sorted(maps.Keys(e.lines)) {
		switch l := e.lines[line]; {
		case len(e.c.Faults) > 0:
			return
		case l.replaced, l.deleted, slices.ContainsFunc(found[line], func(path string) bool { return l.names[path] }):
		case found[line] != nil:
			e.c.failAt("misplaced", l.path, "%q of %s is under the name of another file: %s", line, l.path, describe(files))
		case l.unseenBy != "":
			e.c.failAt("overwritten", l.path, "%q of %s is gone: a save at %s, which had not loaded it, has replaced it: %s",
				line, l.path, l.unseenBy, describe(files))
		default:
			e.c.failAt("displaced", l.path, "%q of %s is gone, and no user has replaced or deleted it: %s", line, l.path, describe(files))
		}
	}
}

// checkDatabases wants the last commit under the database's name, if each was made on the one before it.
func (e *editors) checkDatabases(files map[string]string) {
	for _, path := range slices.Sorted(maps.Keys(e.names)) {
		use := e.names[path]
		if isDatabase(path) && !use.contested && !slices.Equal(linesOf(path, func(path string) string { return files[path] }), use.newest) {
			e.c.failAt("reverted", path, "%s must have %q, and nobody has committed to an older version: %s", path, use.newest, describe(files))
		}
	}
}

// checkCopies wants a reason for each new conflict copy.
func (e *editors) checkCopies(files map[string]string) {
	for _, path := range slices.Sorted(maps.Keys(files)) {
		original := conflictTag.ReplaceAllString(path, "")
		_, old := e.synced[path]
		if path == original || old || isScratch(path) || strings.HasSuffix(path, "-wal") {
			continue
		}
		content, exists := files[original]
		switch use := e.name(original); {
		case files[path] == "", exists && content == "" && !use.vacated:
			e.c.failAt("empty", original, "an empty new file has made a conflict at %s: %s", original, describe(files))
		case !use.contested && !use.sharedLog:
			e.c.failAt("needless", original, "%s has a conflict copy, and each user had loaded its newest version: %s", original, describe(files))
		}
	}
}
