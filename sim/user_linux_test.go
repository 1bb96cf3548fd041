package sim

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
)

// A verb is something that users do at a path.
type verb struct {
	name     string
	often    int
	second   bool // it takes a second path
	writes   bool // it leaves a new content at the path
	replaces bool // it does away with what stood at the path
	do       func(o operands) error
}

type operands struct {
	path, second, content string
	mode                  fs.FileMode
}

var verbs = []verb{
	{name: "create", often: 4, writes: true, do: func(o operands) error { return write(o.path, os.O_CREATE|os.O_EXCL, o.content) }},
	{name: "rm -r", often: 1, replaces: true, do: removeAll},
	{name: "remove", often: 2, replaces: true, do: func(o operands) error { return os.Remove(o.path) }},
	{name: "mkdir", often: 3, do: func(o operands) error { return os.Mkdir(o.path, 0o755) }},
	{name: "overwrite", often: 3, writes: true, replaces: true, do: func(o operands) error { return write(o.path, os.O_TRUNC, o.content) }},
	{name: "save", often: 3, writes: true, replaces: true, do: save},
	{name: "move", often: 3, second: true, replaces: true, do: func(o operands) error { return unix.Rename(o.second, o.path) }},
	{name: "swap", often: 1, second: true, do: swap},
	{name: "link", often: 1, second: true, do: func(o operands) error { return os.Link(o.second, o.path) }},
	{name: "chmod", often: 1, do: func(o operands) error { return os.Chmod(o.path, o.mode) }},
	{name: "symlink", often: 1, do: func(o operands) error { return os.Symlink(strings.Fields(o.content)[0], o.path) }},
}

// basicVerbs is how many of the first verbs each run has, so that there is always something to do.
const basicVerbs = 4

func write(path string, flags int, content string) error {
	f, err := os.OpenFile(path, os.O_WRONLY|flags, 0o644)
	if err != nil {
		return err
	}
	_, err = f.WriteString(content)
	return errors.Join(err, f.Close())
}

// save writes beside the path and renames, as editors do.
func save(o operands) error {
	temp := o.path + ".save"
	if err := write(temp, os.O_CREATE|os.O_EXCL, o.content); err != nil {
		return err
	}
	if err := unix.Rename(temp, o.path); err != nil {
		return errors.Join(err, os.Remove(temp))
	}
	return nil
}

func removeAll(o operands) error {
	if _, err := os.Lstat(o.path); err != nil {
		return err
	}
	return os.RemoveAll(o.path)
}

func swap(o operands) error {
	return unix.Renameat2(unix.AT_FDCWD, o.path, unix.AT_FDCWD, o.second, unix.RENAME_EXCHANGE)
}

// allPaths are few, so that users meet. Each may be a file or a directory.
var allPaths = []string{"a", "b", "a/a", "b/a", "c", "a/b", "b/b", "a/a/a", "c/a", "b/a/a", "a/a/b", "d"}

// users work on the nodes of a cluster, one operation at a time. They are safe for concurrent use.
type users struct {
	c      *cluster
	mix    []verb // each as many times as it is likely
	paths  []string
	only   *node  // the one node that has a user; nil: all have
	mirror string // with one user: a directory without a daemon, in which all is done once more

	mu   sync.Mutex
	done int
	goal int             // of done, in this round
	owed map[string]bool // contents that a user has written, and that no user has done away with
}

// newUsers draws what users do in a run: some things often and others never, so that rare pairs meet.
func newUsers(c *cluster, d *dice) *users {
	u := &users{c: c, paths: allPaths[:2+d.below(len(allPaths)-1)], owed: make(map[string]bool)}
	for i, v := range verbs {
		factor := pick(d, 0, 1, 1, 4)
		if i < basicVerbs {
			factor = max(factor, 1)
		}
		for range factor * v.often {
			u.mix = append(u.mix, v)
		}
	}
	if d.oneIn(4) {
		u.only, u.mirror = pick(d, c.nodes...), filepath.Join(c.root, "mirror")
		c.must(os.Mkdir(u.mirror, 0o755))
	}
	return u
}

// begin has users do so many more things.
func (u *users) begin(operations int) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.goal += operations
}

// act tries one operation on a node, and tells whether more are to come.
func (u *users) act(n *node, when string) (more bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.done < u.goal && (u.only == nil || u.only == n) {
		u.try(n, pick(u.c.dice, u.mix...), when)
	}
	return u.done < u.goal
}

func (u *users) try(n *node, v verb, when string) {
	d := u.c.dice
	path, second := pick(d, u.paths...), pick(d, u.paths...)
	content := fmt.Sprintf("%s%d\n%*s", n.name, u.done, pick(d, 0, 33<<10), "") // a long one has to be fetched
	mode := pick[fs.FileMode](d, 0o700, 0o750, 0o755)
	in := func(dir string) operands {
		return operands{filepath.Join(dir, path), filepath.Join(dir, second), content, mode}
	}
	before := list(in(n.dir).path)
	if v.second && path == second || v.do(in(n.dir)) != nil {
		return
	}
	u.done++
	if v.replaces {
		for _, f := range before {
			delete(u.owed, f.content)
		}
	}
	told := path
	if v.second {
		told = second + " " + path
	}
	if v.writes {
		u.owed[content] = true
		told = fmt.Sprintf("%s (%s, %d bytes)", path, strings.Fields(content)[0], len(content))
	}
	u.c.note("%s: %s %s %s", n.name, v.name, told, when)
	if u.only != nil {
		if err := v.do(in(u.mirror)); err != nil {
			u.c.t.Errorf("the folder of %s was not as its user had left it: %v", n.name, err)
		}
	}
}
