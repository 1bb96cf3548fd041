package sim

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// A verb is something that users do in a folder, in one instant. Its first operand is a path.
type verb struct {
	do       func(path string, s step) error
	twoPaths bool // the second operand is a path, too
	writes   bool // it leaves a text at the path that was never there before
	replaces bool // it does away with what stood at its last path
}

var verbs = map[string]verb{
	"create":    {do: create, writes: true},
	"many":      {do: createMany, writes: true},
	"overwrite": {do: overwrite, writes: true, replaces: true},
	"save":      {do: save, writes: true, replaces: true},
	"edit":      {do: edit, writes: true, replaces: true},
	"remove":    {do: func(path string, _ step) error { return os.Remove(path) }, replaces: true},
	"rm-r":      {do: removeAll, replaces: true},
	"mkdir":     {do: func(path string, _ step) error { return os.Mkdir(path, 0o755) }},
	"symlink":   {do: func(path string, s step) error { return os.Symlink(s.arg(1), path) }},
	"chmod":     {do: chmod},
	"touch":     {do: touch},
	"tag":       {do: func(path string, s step) error { return unix.Lsetxattr(path, tagName, []byte(s.arg(1)), 0) }},
	"move":      {do: func(path string, s step) error { return unix.Rename(path, s.arg(1)) }, twoPaths: true, replaces: true},
	"link":      {do: hardLink, twoPaths: true},
	"swap":      {do: swap, twoPaths: true},
}

// tagName is the extended attribute that users set.
const tagName = "user.tag"

func create(path string, s step) error    { return write(path, os.O_CREATE|os.O_EXCL, newText(s)) }
func overwrite(path string, s step) error { return write(path, os.O_TRUNC, newText(s)) }

// createMany makes a directory of many files. Each has the step's word, with its own name after a dash.
func createMany(dir string, s step) error {
	err := os.Mkdir(dir, 0o755)
	for i := 0; err == nil && i < number(s.arg(2)); i++ {
		name := "f" + strconv.Itoa(i)
		err = create(filepath.Join(dir, name), step{args: []string{name, s.arg(1) + "-" + name}})
	}
	return err
}

// hardLink gives a regular file another name. The nodes do not keep two names of a symlink together, nor does the
// mirror.
func hardLink(path string, s step) error {
	if info, err := os.Lstat(path); err == nil && !info.Mode().IsRegular() {
		return unix.EPERM
	}
	return os.Link(path, s.arg(1))
}

func write(path string, flags int, content string) error {
	f, err := os.OpenFile(path, os.O_WRONLY|unix.O_NOFOLLOW|flags, 0o644)
	if err != nil {
		return err
	}
	_, err = f.WriteString(content)
	return errors.Join(err, f.Close())
}

const saveSuffix = ".save"

// save writes beside the path and renames, as editors do.
func save(path string, s step) error {
	if info, err := os.Lstat(path); err == nil && info.IsDir() {
		return unix.EISDIR
	}
	temp := path + saveSuffix
	if err := create(temp, s); err != nil {
		return err
	}
	return unix.Rename(temp, path)
}

// edit changes one part of a text, so that two edits can be merged.
func edit(path string, s step) error {
	old, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	t, ok := parseText(string(old))
	if !ok {
		return unix.EINVAL
	}
	t.words[number(s.arg(2))%len(t.words)] = s.arg(1)
	return write(path, os.O_TRUNC, t.String())
}

func removeAll(path string, _ step) error {
	if _, err := os.Lstat(path); err != nil {
		return err
	}
	return os.RemoveAll(path)
}

func chmod(path string, s step) error {
	mode, err := strconv.ParseUint(s.arg(1), 8, 9)
	if err != nil {
		panic(misspelling(err.Error()))
	}
	return os.Chmod(path, fs.FileMode(mode))
}

// touch sets the time of a file back, as tar and rsync do.
func touch(path string, s step) error {
	then := time.Now().Add(-duration(s.arg(1)))
	return os.Chtimes(path, then, then)
}

func swap(path string, s step) error {
	return unix.Renameat2(unix.AT_FDCWD, path, unix.AT_FDCWD, s.arg(1), unix.RENAME_EXCHANGE)
}

// A text is what users write. Each of its three parts has the word of the step that wrote it. No two steps have the
// same word, so the judge can follow each part through moves, conflicts and merges.
type text struct {
	words   [3]string
	padding string
}

// paddings make a text "long", which has to be fetched, or "huge", which has several blocks.
var paddings = map[string]string{"": "", "long": countUpTo(33 << 10), "huge": countUpTo(520 << 10)}

func countUpTo(size int) string {
	var b []byte
	for i := 0; len(b) < size; i++ {
		b = append(strconv.AppendInt(b, int64(i), 10), ' ')
	}
	return string(b)
}

func newText(s step) string {
	t := text{words: [3]string{s.arg(1), s.arg(1), s.arg(1)}}
	if len(s.args) > 2 {
		t.padding = paddings[s.arg(2)]
	}
	return t.String()
}

// lines returns the line of each part.
func (t text) lines() []string {
	return []string{"0 " + t.words[0], "1 " + t.words[1], "2 " + t.words[2]}
}

// partEnd keeps the parts so far apart that their edits do not touch.
const partEnd = "\n-\n"

func (t text) String() string { return strings.Join(t.lines(), partEnd) + partEnd + t.padding }

// parseText tells whether a content is whole: one that users can have written, or a merge of such.
func parseText(content string) (t text, ok bool) {
	for i := range t.words {
		var line string
		line, content, _ = strings.Cut(content, partEnd)
		if t.words[i], ok = strings.CutPrefix(line, strconv.Itoa(i)+" "); !ok {
			return t, false
		}
	}
	t.padding = content
	return t, content == "" || content == paddings["long"] || content == paddings["huge"]
}
