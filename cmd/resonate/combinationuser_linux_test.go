package main

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// commonDir is where the users of all two-way machines work with the same names.
const commonDir = "common"

// An owner is the user of a machine in a combination. Nobody else changes the directory that is named after the
// machine, so it is known exactly what that must hold.
type owner struct {
	m      *station
	rand   *rand.Rand
	common *user
	files  map[string]string  // in the own directory
	unsent map[content]string // all that was written and must stay on this machine, and under which name
}

func newOwner(m *station, j *judge, seed int64, r *rand.Rand) *owner {
	often := make([]int, len(userOperations))
	for i, op := range userOperations {
		if slices.Contains([]string{"create", "overwrite", "append", "rename over", "move", "remove all", "remove", "mkdir"}, op.name) {
			often[i] = op.often
		}
	}
	return &owner{
		m: m, rand: r, files: map[string]string{}, unsent: map[content]string{},
		common: &user{d: &daemon{name: m.name, dir: filepath.Join(m.view(), commonDir)}, j: j, rand: r, seed: seed, often: often},
	}
}

func isPrivate(name string) bool { return strings.HasSuffix(name, ".private") }

// sends reports whether a file of the own directory is to leave the machine.
func (o *owner) sends(name string) bool {
	return o.m.mode != "receive" && !(o.m.ignores && isPrivate(name))
}

// work makes one operation. One that fails, as in a mount whose peers are away, must have changed nothing.
func (o *owner) work() {
	if o.m.mode == "both" && o.rand.IntN(2) == 0 {
		_ = os.Mkdir(o.common.d.dir, 0o755) // or it exists
		for try := 0; try < 10 && !o.common.operation(); try++ {
		}
		return
	}
	name, other := o.name(), o.name()
	if names := slices.Sorted(maps.Keys(o.files)); len(names) > 0 && o.rand.IntN(3) > 0 {
		name = names[o.rand.IntN(len(names))]
	}
	operations := []func(name, other string) error{o.overwrite, o.overwrite, o.save, o.append, o.rename, o.renameDir, o.remove}
	n, begun := o.rand.IntN(len(operations)), time.Now()
	err := operations[n](name, other)
	fmt.Fprintf(&o.common.did, "%s own operation %d on %s, %s: %v\n", begun.UTC().Format("15:04:05.000000"), n, name, other, err)
}

func (o *owner) name() string {
	return fmt.Sprintf("d%d/%s", o.rand.IntN(4), []string{"a.txt", "b.txt", "c", "d", "e.private"}[o.rand.IntN(5)])
}

// at returns the path of a name, and makes its directory.
func (o *owner) at(name string) string {
	name = filepath.Join(o.m.view(), o.m.name, name)
	_ = os.MkdirAll(filepath.Dir(name), 0o755) // the operation reports the error
	return name
}

// wrote notes the new content of a file, unless the operation has failed.
func (o *owner) wrote(name, text string, err error) error {
	if err != nil {
		return err
	}
	o.files[name] = text
	if !o.sends(name) {
		o.unsent[contentOf([]byte(text))] = name
	}
	return nil
}

func (o *owner) overwrite(name, _ string) error {
	data := o.common.bytes()
	return o.wrote(name, string(data), os.WriteFile(o.at(name), data, 0o644))
}

// save writes a file as editors do. The temporary name is ignored if the final one is.
func (o *owner) save(name, _ string) error {
	temporary := path.Join(path.Dir(name), ".new-"+path.Base(name))
	if err := o.overwrite(temporary, ""); err != nil {
		return err
	}
	return o.rename(temporary, name)
}

func (o *owner) append(name, _ string) error {
	f, err := os.OpenFile(o.at(name), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	data := o.common.bytes()
	_, err = f.Write(data)
	return o.wrote(name, o.files[name]+string(data), errors.Join(err, f.Close()))
}

func (o *owner) rename(from, to string) error {
	if from == to || isPrivate(from) != isPrivate(to) {
		return nil
	}
	err := o.wrote(to, o.files[from], os.Rename(o.at(from), o.at(to)))
	if err == nil {
		delete(o.files, from)
	}
	return err
}

func (o *owner) renameDir(from, to string) error {
	from, to = path.Dir(from), path.Dir(to)
	if from == to {
		return nil
	}
	_ = os.Remove(o.at(to)) // if it is empty
	if err := os.Rename(o.at(from), o.at(to)); err != nil {
		return err
	}
	for name, text := range maps.Clone(o.files) {
		if path.Dir(name) == from {
			delete(o.files, name)
			o.files[path.Join(to, path.Base(name))] = text
		}
	}
	return nil
}

func (o *owner) remove(name, _ string) error {
	err := os.Remove(o.at(name))
	if err == nil {
		delete(o.files, name)
	}
	return err
}
