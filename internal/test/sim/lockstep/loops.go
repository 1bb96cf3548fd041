package lockstep

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// libraryLoops are functions that go through their first argument, and neither allocate nor call back.
var libraryLoops = []string{"slices.Contains", "slices.Index", "slices.Sort", "slices.Min", "slices.Max"}

// CountLoops returns sources for Build, in which each loop and each function literal increments a counter of package
// loops. They cover the given packages, and what those import from the module at root.
func CountLoops(root string, packages ...string) (map[string]string, error) {
	const ownFiles = `{{if and .Module .Module.Main}}{{range .GoFiles}}{{$.Dir}}/{{println .}}{{end}}{{end}}`
	files, err := exec.Command("go", append([]string{"list", "-deps", "-f", ownFiles}, packages...)...).Output()
	if err != nil {
		return nil, fmt.Errorf("list the files of %v: %v", packages, err)
	}
	sources := make(map[string]string)
	var places []string
	for line := range strings.Lines(string(files)) {
		path := strings.TrimSpace(line)
		sources[path], err = withCounters(path, func(line int, function string) int {
			places = append(places, fmt.Sprintf("%s:%d %s", strings.TrimPrefix(path, root+"/"), line, function))
			return len(places) - 1
		})
		if err != nil {
			return nil, err
		}
	}
	sources[filepath.Join(root, "internal/test/sim/loops/places.go")] = fmt.Sprintf("package loops\nfunc init() { Places = %#v }", places)
	return sources, nil
}

// withCounters returns the changed text of one file. It adds no line.
func withCounters(path string, newCounter func(line int, function string) int) (string, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	set := token.NewFileSet()
	file, err := parser.ParseFile(set, path, text, parser.SkipObjectResolution)
	if err != nil {
		return "", err
	}
	additions := make(map[token.Pos]string)
	function := ""
	add := func(at token.Pos, format string) {
		additions[file.Name.End()] = `; import simloops "resonate/internal/test/sim/loops"`
		additions[at] += fmt.Sprintf(format, newCounter(set.Position(at).Line, function))
	}
	const increment = "simloops.Counts[%d]++;"
	for n := range ast.Preorder(file) {
		switch n := n.(type) {
		case *ast.FuncDecl:
			function = n.Name.Name
		case *ast.ForStmt:
			add(n.Body.Lbrace+1, increment)
		case *ast.RangeStmt:
			add(n.Body.Lbrace+1, increment)
		case *ast.FuncLit:
			add(n.Body.Lbrace+1, increment)
		case *ast.CallExpr:
			if slices.Contains(libraryLoops, types.ExprString(n.Fun)) {
				add(n.Args[0].Pos(), "simloops.Over(%d, ")
				additions[n.Args[0].End()] += ")"
			}
		}
	}
	for _, at := range slices.Backward(slices.Sorted(maps.Keys(additions))) {
		text = slices.Insert(text, set.Position(at).Offset, []byte(additions[at])...)
	}
	return string(text), nil
}
