package layout

import (
	"go/ast"
	"go/types"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const replica = engine + "/replica"

// A part is one of the types of which a replica consists. The compiler lets it call only the parts that it points to.
// These tests have what the compiler cannot see.
type part struct {
	name     string
	files    string // their names begin with this
	receiver string // the name of each pointer to it, except in another part
}

// parts lists them from the top down.
var parts = []part{
	{"Replica", "replica", "r"},
	{"inspector", "inspect", "ip"},
	{"lazyFiles", "lazy", "lz"},
	{"receiver", "receive", "rc"},
	{"publisher", "publish", "pb"},
	{"approvals", "approvals", "av"},
	{"planner", "planner", "pl"},
	{"applier", "appl", "ap"},
	{"scanner", "scan", "sc"},
	{"mountView", "mountview", "mv"},
	{"backlog", "backlog", "bl"},
	{"ledger", "ledger", "ld"},
}

// partOfFile returns the index of the part that a file is named after, or -1.
func partOfFile(name string) int {
	return slices.IndexFunc(parts, func(p part) bool { return strings.HasPrefix(path.Base(name), p.files) })
}

// partOfType returns the index of the part that a type points to, or -1.
func partOfType(x ast.Expr) int {
	return slices.IndexFunc(parts, func(p part) bool { return types.ExprString(x) == "*"+p.name })
}

func replicaSources(t *testing.T) []source {
	return slices.DeleteFunc(slices.Clone(sources(t)), func(s source) bool {
		return s.pkg != replica
	})
}

func TestTestFilesAreNamedAfterAPart(t *testing.T) {
	t.Chdir(root)
	files, err := filepath.Glob(replica + "/*_test.go")
	if err != nil || len(files) == 0 {
		t.Fatalf("found no tests in %s: %v", replica, err)
	}
	for _, name := range files {
		if partOfFile(filepath.Base(name)) < 0 {
			t.Errorf("%s: begin its name with that of a part", name)
		}
	}
}

// A receiver, a parameter or a field may point to the part of its file. Only a part's own struct points to lower ones.
func TestFilesBelongToOnePart(t *testing.T) {
	for _, s := range replicaSources(t) {
		own := partOfFile(s.path)
		if own < 0 {
			t.Errorf("%s: begin its name with that of a part", s.path)
			continue
		}
		for n := range ast.Preorder(s.file) {
			f, ok := n.(*ast.Field)
			if !ok {
				continue
			}
			to := partOfType(f.Type)
			isVariable := to >= 0 && len(f.Names) > 0 && f.Names[0].Name != parts[to].name
			switch {
			case to < 0:
			case to < own:
				t.Errorf("%s points upward, to %s: leave a mark instead (ledger_marks.go)", s.path, parts[to].name)
			case isVariable && to != own && own > 0:
				t.Errorf("%s has code of %s: move that to a file of its part", s.path, parts[to].name)
			case isVariable && f.Names[0].Name != parts[to].receiver:
				t.Errorf("%s: a %s is named %s, want %s", s.path, parts[to].name, f.Names[0].Name, parts[to].receiver)
			}
		}
	}
	for _, f := range replicaFunctions(t) {
		if f.part >= 0 && f.part != partOfFile(f.file) {
			t.Errorf("%s: %s is a method of %s: move it to a file of that part", f.file, f.name, parts[f.part].name)
		}
	}
}

// A function is one of package replica, with the methods and fields of the parts that it uses, and the catalog's
// PutEntry.
type function struct {
	name, file string
	part       int // of its receiver, or -1
	uses       []string
}

func replicaFunctions(t *testing.T) (all []function) {
	for _, s := range replicaSources(t) {
		for _, decl := range s.file.Decls {
			d, ok := decl.(*ast.FuncDecl)
			if !ok {
				continue
			}
			f := function{name: d.Name.Name, file: s.path, part: -1}
			if d.Recv != nil {
				f.part = partOfType(d.Recv.List[0].Type)
			}
			for n := range ast.Preorder(d) {
				if use, ok := n.(*ast.SelectorExpr); ok && (namesPart(use.X) || use.Sel.Name == "PutEntry") {
					f.uses = append(f.uses, use.Sel.Name)
				}
			}
			all = append(all, f)
		}
	}
	return all
}

// namesPart reports whether x, such as rc or rc.backlog, is a part.
func namesPart(x ast.Expr) bool {
	if s, ok := x.(*ast.SelectorExpr); ok {
		x = s.Sel
	}
	last := types.ExprString(x)
	return slices.ContainsFunc(parts, func(p part) bool { return last == p.name || last == p.receiver })
}

// observers are the parts that change neither the tree nor the folder's files, although the ledger offers both to all.
var observers = []string{"inspector", "planner", "scanner", "mountView"}

// actions begin a new version, change the tree, or change the disk.
var actions = []string{"begin", "PutEntry", "placer"}

// notActions use the placer, but only to ask it, or for a temporary file.
var notActions = []string{"linkIsStale", "discardContent"}

func TestObserversDoNotAct(t *testing.T) {
	functions, acts := replicaFunctions(t), slices.Clone(actions)
	isAction := func(name string) bool { return slices.Contains(acts, name) }
	for before := 0; before != len(acts); {
		before = len(acts)
		for _, f := range functions {
			if f.part >= 0 && !isAction(f.name) && !slices.Contains(notActions, f.name) && slices.ContainsFunc(f.uses, isAction) {
				acts = append(acts, f.name)
			}
		}
	}
	for _, f := range functions {
		own := partOfFile(f.file)
		if i := slices.IndexFunc(f.uses, isAction); i >= 0 && own >= 0 && slices.Contains(observers, parts[own].name) {
			t.Errorf("%s: %s uses %s, which may change the tree or the disk: leave a mark instead", f.file, f.name, f.uses[i])
		}
	}
}

// scanCallers has the functions outside the scanner that scan a path instead of marking it.
var scanCallers = map[string]string{
	"RepairChange":    "resonate check reports what the scan has found",
	"Decided":         "it approves the change that the scan finds",
	"scanForWaiter":   "a wait begins with what is on the disk now",
	"isSynced":        "it runs after each turn, so a mark would keep the loop busy",
	"prepareParents":  "a directory is made again only if the scan finds no deletion",
	"precedingDir":    "a directory must have its change before its contents are published",
	"noteAccepted":    "the same",
	"scanQueuedAbove": "the same, for a move into it",
	"Check":           "a database waits for the journal that the scan finds",
}

func TestOtherPartsMarkInsteadOfScanning(t *testing.T) {
	unused := maps.Clone(scanCallers)
	for _, f := range replicaFunctions(t) {
		if strings.HasPrefix(f.file, replica+"/scan") || !slices.Contains(f.uses, "scanPath") {
			continue
		}
		delete(unused, f.name)
		if scanCallers[f.name] == "" {
			t.Errorf("%s scans a path: leave a mark (ledger_marks.go), or list it with its reason", f.name)
		}
	}
	for name := range unused {
		t.Errorf("%s is no exception any more: remove it from the list", name)
	}
}
