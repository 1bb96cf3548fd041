package layout

import (
	"maps"
	"path"
	"slices"
	"strings"
	"testing"
)

// layers lists the subdirectories of some directories from the top down. Code in one of them may import only those
// that follow it. In all other directories, the imports between subdirectories must merely be free of cycles.
var layers = map[string][]string{
	".":        {"cmd", "internal", "fusefs", "locking", "syncproto", "watcher", "merkle", "pkg"},
	"internal": {"daemon", "ui", "node", "engine", "store", "network", "folder", "reconcile", "control"},
	engine:     {"replica", "device", "inspect", "subset", "mount", "lock", "merge", "history", "safety", "peers", "disk", "state", "transfer"},
}

const engine = "internal/engine"

// engineEntries are the packages through which the rest of the program uses the engine.
var engineEntries = []string{engine + "/replica", engine + "/inspect/dryrun"}

// outsideProgram are the directories that are no part of the program. They may import anything.
var outsideProgram = []string{
	"bench", "docs", "examples", "internal/test", "internal/control/locktest", "internal/store/memory", "internal/store/storetest",
}

func inProgram(pkg string) bool {
	return !slices.ContainsFunc(outsideProgram, func(dir string) bool { return within(pkg, dir) })
}

// A dependency is the import of one of our packages by a file of the program.
type dependency struct{ file, from, to string }

func dependencies(t *testing.T) (all []dependency) {
	for _, s := range sources(t) {
		for _, p := range s.imported(t) {
			if ours, ok := strings.CutPrefix(p, module+"/"); ok && inProgram(s.pkg) {
				all = append(all, dependency{s.path, s.pkg, ours})
			}
		}
	}
	return all
}

// siblings returns the two directories with one parent that contain the packages, unless one package contains the
// other.
func (d dependency) siblings() (from, to string, ok bool) {
	a, b := strings.Split(d.from, "/"), strings.Split(d.to, "/")
	for i := range min(len(a), len(b)) {
		if a[i] != b[i] {
			return path.Join(a[:i+1]...), path.Join(b[:i+1]...), true
		}
	}
	return "", "", false
}

func TestImportsPointDown(t *testing.T) {
	for _, d := range dependencies(t) {
		from, to, ok := d.siblings()
		order := layers[path.Dir(from)]
		switch {
		case !inProgram(d.to):
			t.Errorf("%s may not import %s, which is no part of the program", d.file, d.to)
		case ok && slices.Index(order, path.Base(to)) < slices.Index(order, path.Base(from)):
			t.Errorf("%s may not import %s: %s is above %s", d.file, d.to, to, from)
		}
	}
}

func TestEachDirectoryHasALayer(t *testing.T) {
	unused := make(map[string]bool)
	for parent, order := range layers {
		for _, name := range order {
			unused[path.Join(parent, name)] = true
		}
	}
	for _, s := range sources(t) {
		for dir := s.pkg; dir != "." && inProgram(s.pkg); dir = path.Dir(dir) {
			delete(unused, dir)
			if order, ok := layers[path.Dir(dir)]; ok && !slices.Contains(order, path.Base(dir)) {
				t.Errorf("%s: %s is in no layer: move it into one, or add it to layers", s.path, dir)
			}
		}
	}
	for dir := range unused {
		t.Errorf("layers names %s, which has no code", dir)
	}
}

func TestSiblingsFormNoCycle(t *testing.T) {
	imports := make(map[string]map[string]string) // from one directory to its sibling, with a file that shows it
	for _, d := range dependencies(t) {
		if from, to, ok := d.siblings(); ok {
			if imports[from] == nil {
				imports[from] = make(map[string]string)
			}
			imports[from][to] = d.file
		}
	}
	done := make(map[string]bool)
	var visit func(trail []string)
	visit = func(trail []string) {
		from := trail[len(trail)-1]
		for _, to := range slices.Sorted(maps.Keys(imports[from])) {
			if i := slices.Index(trail, to); i >= 0 {
				t.Errorf("%s closes a cycle of imports between %q", imports[from][to], trail[i:])
			} else if !done[to] {
				visit(append(trail, to))
			}
		}
		done[from] = true
	}
	for _, dir := range slices.Sorted(maps.Keys(imports)) {
		if !done[dir] {
			visit([]string{dir})
		}
	}
}

func TestEngineIsUsedThroughItsEntries(t *testing.T) {
	for _, d := range dependencies(t) {
		if within(d.to, engine) && !within(d.from, engine) && !slices.Contains(engineEntries, d.to) {
			t.Errorf("%s may not import %s: use one of %q", d.file, d.to, engineEntries)
		}
	}
}

func TestPurePackagesExist(t *testing.T) {
	all := sources(t)
	for _, pkg := range pure {
		if !slices.ContainsFunc(all, func(s source) bool { return s.pkg == pkg }) {
			t.Errorf("pure names the package %s, which is not there", pkg)
		}
	}
}
