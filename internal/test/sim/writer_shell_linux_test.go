package sim

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// A shell has the commands of which workflows are made. Paths are relative to the folder; ".." is on the same disk.
type shell struct {
	dir     string
	pause   func(time.Duration)
	err     error // of the first command that has failed. Later ones still run
	breaks  int   // pauses within the commands of this workflow. Each makes the next one rarer
	serial  int
	commits map[string]gitTree // of all repositories, by ID
}

func newShell(dir string) *shell {
	return &shell{dir: dir, pause: func(time.Duration) {}, commits: make(map[string]gitTree)}
}

func (sh *shell) abs(name string) string { return filepath.Join(sh.dir, name) }

// done records the result of a file operation. Now and then it pauses, so that daemons see half of a command.
func (sh *shell) done(err error) {
	sh.err = cmp.Or(sh.err, err)
	if oneIn(40 << sh.breaks) {
		sh.breaks++
		sh.pause(upTo(5 * time.Millisecond))
	}
}

// think is a person's pause between two commands.
func (sh *shell) think() { sh.pause(upTo(time.Second)) }

// word returns a word that was not used before.
func (sh *shell) word() string {
	sh.serial++
	return fmt.Sprint("w", sh.serial)
}

func (sh *shell) exists(name string) bool {
	_, err := os.Lstat(sh.abs(name))
	return err == nil
}

// walk returns the directories and the files at and below a path, in order.
func (sh *shell) walk(top string) (dirs, files []string) {
	_ = filepath.WalkDir(sh.abs(top), func(full string, entry fs.DirEntry, err error) error {
		switch name := top + strings.TrimPrefix(full, sh.abs(top)); {
		case err != nil: // nothing is there
		case entry.IsDir():
			dirs = append(dirs, name)
		default:
			files = append(files, name)
		}
		return nil
	})
	return dirs, files
}

func (sh *shell) files(dir string) []string {
	_, files := sh.walk(dir)
	return files
}

// read returns "" for a missing file.
func (sh *shell) read(name string) string {
	content, _ := os.ReadFile(sh.abs(name))
	return string(content)
}

func (sh *shell) mkdir(dir string) { sh.err = cmp.Or(sh.err, os.MkdirAll(sh.abs(dir), 0o755)) }

// write writes a file in place.
func (sh *shell) write(name, content string) {
	sh.mkdir(path.Dir(name))
	sh.done(os.WriteFile(sh.abs(name), []byte(content), 0o644))
}

// replace writes a file under another name, and renames it.
func (sh *shell) replace(name, content string) {
	sh.write(name+".lock", content)
	sh.move(name+".lock", name)
}

func (sh *shell) edit(name string) { sh.write(name, sh.read(name)+sh.word()+"\n") }

func (sh *shell) move(from, to string) {
	sh.mkdir(path.Dir(to))
	sh.done(unix.Rename(sh.abs(from), sh.abs(to)))
}

func (sh *shell) symlink(target, name string) { sh.done(os.Symlink(target, sh.abs(name))) }

// remove is "rm -rf".
func (sh *shell) remove(top string) {
	for _, name := range sh.files(top) {
		sh.done(os.Remove(sh.abs(name)))
	}
	sh.done(os.RemoveAll(sh.abs(top)))
}

// copy is "cp -aT": it overwrites files in place.
func (sh *shell) copy(from, to string) {
	dirs, files := sh.walk(from)
	for _, dir := range dirs {
		sh.mkdir(to + dir[len(from):])
	}
	for _, name := range files {
		target := to + name[len(from):]
		sh.write(target, sh.read(name))
		sh.copyMetadata(name, target)
	}
}

func (sh *shell) copyMetadata(from, to string) {
	info, err := os.Lstat(sh.abs(from))
	if err == nil {
		err = cmp.Or(os.Chmod(sh.abs(to), info.Mode()), os.Chtimes(sh.abs(to), info.ModTime(), info.ModTime()))
	}
	sh.done(err)
}

// unpack is "tar -x" of an archive of a directory: it removes each file before it writes it.
func (sh *shell) unpack(from, to string) {
	for _, name := range sh.files(from) {
		target := to + name[len(from):]
		sh.remove(target)
		sh.copy(name, target)
	}
}

// copyOut copies a directory to a new place outside the folder, which it returns.
func (sh *shell) copyOut(dir string) string {
	outside := "../" + sh.word()
	sh.copy(dir, outside)
	return outside
}

// fill writes so many files with new contents.
func (sh *shell) fill(dir string, count int) {
	for i := range count {
		sh.write(fmt.Sprint(dir, "/f", i), sh.word()+"\n")
	}
}

// age dates the files at and below a path back.
func (sh *shell) age(top string, days int) {
	then := time.Now().AddDate(0, 0, -days)
	for _, name := range sh.files(top) {
		sh.done(os.Chtimes(sh.abs(name), then, then))
	}
}
