package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// clocks are the functions by which a test waits, measures time, or starts another process.
var clocks = []string{
	"time.After", "time.AfterFunc", "time.NewTicker", "time.NewTimer", "time.Since", "time.Sleep", "time.Tick", "time.Until",
	"context.WithDeadline", "context.WithTimeout", "exec.Command", "exec.CommandContext", "testscript.Run",
}

// simulatedClock is the function in which those use a simulated clock.
const simulatedClock = "synctest.Test"

// levelPackage starts processes for tests of all kinds, so it says nothing about their clock.
const levelPackage = "internal/test/level"

// runsInRealTime reports whether a test function of the package in dir uses the real clock, itself or through its
// helpers. It follows names and not types, so a method stands for all methods of its name.
func runsInRealTime(dir, function string) (bool, error) {
	code := testCode{uses: make(map[string][]string), seen: map[string]bool{dir: true, levelPackage: true}}
	files, err := parseFiles(dir, true)
	if err != nil {
		return false, err
	}
	if err := code.add(files); err != nil {
		return false, err
	}
	reached := make(map[string]bool)
	code.reach(function, reached)
	return !reached[simulatedClock] && slices.ContainsFunc(clocks, func(name string) bool { return reached[name] }), nil
}

// testCode is the tests of one package, and the packages of helpers that they import.
type testCode struct {
	uses map[string][]string // by the name of a function, a variable or a ".method": the names in its declaration
	seen map[string]bool     // directories
}

func (c testCode) reach(name string, reached map[string]bool) {
	if reached[name] {
		return
	}
	reached[name] = true
	for _, used := range c.uses[name] {
		c.reach(used, reached)
	}
}

// add adds some files, and those of our packages that they import and that import "testing".
func (c testCode) add(files []*ast.File) error {
	for _, file := range files {
		c.addDeclarations(file)
		for _, path := range imports(file) {
			dir, ours := strings.CutPrefix(path, module)
			if !ours || c.seen[dir] {
				continue
			}
			c.seen[dir] = true
			imported, err := parseFiles(dir, false)
			if err != nil {
				return err
			}
			if !slices.ContainsFunc(imported, func(f *ast.File) bool { return slices.Contains(imports(f), "testing") }) {
				continue
			}
			if err := c.add(imported); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c testCode) addDeclarations(file *ast.File) {
	declare := func(name string, code ast.Node) {
		c.uses[name] = append(c.uses[name], namesIn(code)...)
		c.uses[file.Name.Name+"."+name] = []string{name} // as other packages call it
	}
	for _, declaration := range file.Decls {
		switch d := declaration.(type) {
		case *ast.FuncDecl:
			if d.Recv != nil {
				declare("."+d.Name.Name, d)
			} else {
				declare(d.Name.Name, d)
			}
		case *ast.GenDecl:
			for _, spec := range d.Specs {
				if value, ok := spec.(*ast.ValueSpec); ok {
					declare(value.Names[0].Name, value)
				}
			}
		}
	}
}

// namesIn returns what some code may refer to. For x.y, that is "x.y" and the method ".y".
func namesIn(code ast.Node) (names []string) {
	var visit func(ast.Node) bool
	visit = func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.Ident:
			names = append(names, n.Name)
		case *ast.SelectorExpr:
			names = append(names, types.ExprString(n), "."+n.Sel.Name)
			ast.Inspect(n.X, visit)
			return false
		}
		return true
	}
	ast.Inspect(code, visit)
	return names
}

// parseFiles parses either the tests in a directory or its other Go files, for all systems.
func parseFiles(dir string, tests bool) ([]*ast.File, error) {
	names, err := filepath.Glob(filepath.Join(dir, "*.go"))
	if err != nil {
		return nil, err
	}
	var files []*ast.File
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") != tests {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	return files, nil
}

func imports(file *ast.File) (paths []string) {
	for _, spec := range file.Imports {
		path, _ := strconv.Unquote(spec.Path.Value) // the parser has checked it
		paths = append(paths, path)
	}
	return paths
}
