package web

import (
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var importedScript = regexp.MustCompile(`\b(?:from|import)\s*\(?['"](\.[^'"]+)['"]`)

func TestScriptsHaveNoImportCycle(t *testing.T) {
	done := map[string]bool{}
	var visit func(file string, importers []string)
	visit = func(file string, importers []string) {
		if i := slices.Index(importers, file); i >= 0 {
			t.Errorf("a circle of imports: %s, %s", strings.Join(importers[i:], ", "), file)
		}
		if done[file] {
			return
		}
		done[file] = true
		text, err := static.ReadFile(file)
		if err != nil {
			t.Fatalf("%v, imported by %q", err, importers)
		}
		for _, match := range importedScript.FindAllSubmatch(text, -1) {
			visit(path.Join(path.Dir(file), string(match[1])), append(importers, file))
		}
	}
	visit("static/app.js", nil)
	all, _ := fs.Glob(static, "static/*.js") // the pattern is valid
	for _, file := range all {
		if !done[file] {
			t.Errorf("nothing imports %s", file)
		}
	}
}
