// Package migrate converts the state that an earlier release has stored for a node to the current forms. No other
// package reads the old forms.
//
// [New] works out the conversion, and changes nothing. A reader that must not write then gets the converted files from
// [Plan.ReadFile], and the converted records from [Load]. A writer first calls [Plan.Apply].
//
// Each step recognises its old form by itself, writes atomically, and can be repeated. So the next start finishes a
// migration that a crash has interrupted, and a portable disk is converted again after an earlier release has used it.
//
// Some old state needs a recovery or a scan, and is read where those are: intents, the precedence and the reach of
// ignore patterns, changes that were left unsent in unselected directories, and records without a ctime. Entries,
// statements, audits and stores are never rewritten. In the history only names change, when a node starts: see
// [History].
package migrate

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"resonate/internal/folder/index"
	"resonate/pkg/fs/durable"
	"resonate/pkg/fs/safefs"
)

// A step converts one old form. It has one or both of its functions.
type step struct {
	label safefs.Label                                  // reached before each of its writes
	index func(*Plan, *index.Index, safefs.Label) error // changes the index, before its files are written
	files func(*Plan) ([]write, error)                  // returns the changes of files, in their order
}

// steps are applied in this order. The first one raises the format of the index, so that earlier releases refuse the
// node before anything else has changed.
var steps = []step{
	{label: "migrate.index", index: convertIndex},
	{label: "migrate.renames", index: importRenames, files: removeRenameLogs},
	{label: "migrate.settings", files: convertFlags},
	{label: "migrate.ignored", files: mergeExposedPaths},
	{label: "migrate.selection", files: convertSelection},
	{label: "migrate.origins", files: removeOrigins},
}

// A write replaces or removes a file in the state directory.
type write struct {
	name   string
	text   []byte
	remove bool
}

// A Node says where the state of a node is.
type Node struct {
	State   string                  // the state directory, which need not exist
	Root    *safefs.Root            // the folder
	Allowed func(path string) error // fails for a path that cannot be synced
}

// A Plan is the migration of one node. It is not safe for concurrent use.
type Plan struct {
	Node
	portable bool
	writes   map[safefs.Label][]write // of the steps that are still to be applied
}

// New reads the files of a node that have an old form.
func New(n Node) (*Plan, error) {
	p := &Plan{Node: n, writes: make(map[safefs.Label][]write)}
	for _, s := range steps {
		if s.files == nil {
			continue
		}
		writes, err := s.files(p)
		if err != nil {
			return nil, fmt.Errorf("read the state in %s: %w", n.State, err)
		}
		if len(writes) > 0 {
			p.writes[s.label] = writes
		}
	}
	return p, nil
}

// ChangesFiles reports whether a file still has an old form.
func (p *Plan) ChangesFiles() bool { return len(p.writes) > 0 }

// ReadFile returns a file of the state directory as it is after the migration.
func (p *Plan) ReadFile(name string) ([]byte, error) {
	for _, writes := range p.writes {
		if i := slices.IndexFunc(writes, func(w write) bool { return w.name == name && !w.remove }); i >= 0 {
			return writes[i].text, nil
		}
	}
	return durable.ReadFile(filepath.Join(p.State, name))
}

// Apply converts the node. The caller has locked the folder, and has changed nothing since New. x is the node's index.
// A portable disk keeps the format of its index, because other machines may run the previous release.
func (p *Plan) Apply(x *index.Index, portable bool) error {
	p.portable = portable
	for _, s := range steps {
		if err := p.applyStep(s, x); err != nil {
			return fmt.Errorf("upgrade the state in %s: %w", p.State, err)
		}
		delete(p.writes, s.label)
	}
	return nil
}

func (p *Plan) applyStep(s step, x *index.Index) error {
	if s.index != nil {
		if err := s.index(p, x, s.label); err != nil {
			return err
		}
	}
	for _, w := range p.writes[s.label] {
		err, path := p.Root.At(s.label), filepath.Join(p.State, w.name)
		switch {
		case err != nil:
		case w.remove:
			err = durable.Remove(path)
		default:
			err = durable.ReplaceFile(path, w.text)
		}
		if err != nil && !(w.remove && errors.Is(err, fs.ErrNotExist)) {
			return err
		}
	}
	return nil
}

// readStored returns a file of a state directory as it is on the disk, and whether it exists.
func readStored(state, name string) (text []byte, exists bool, err error) {
	text, err = durable.ReadFile(filepath.Join(state, name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, false, nil
	}
	return text, err == nil, err
}

// removals returns the removal of each of some files that exists.
func (p *Plan) removals(names ...string) (writes []write, _ error) {
	for _, name := range names {
		_, exists, err := readStored(p.State, name)
		if err != nil {
			return nil, err
		}
		if exists {
			writes = append(writes, write{name: name, remove: true})
		}
	}
	return writes, nil
}
