package layout

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"iter"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// retiredWords has the private words that no name may contain, each with what to write instead.
var retiredWords = []struct{ forms, instead string }{
	{"patience patient patiently", "timeout, or maxWait"},
	{"tend tends tended", "a verb for what the function does"},
	{"circle circles", "deadlock, or cycle"},
	{"sure surely unsure", "guaranteed, or certain"},
	{"agreed", "synced"},
	{"rival rivals", "concurrent version, or competing move"},
	{"debris", "crash remnant"},
	{"lineage lineages", "ancestors, or lost versions"},
	{"farewell", "disconnect"},
	{"courier", "sender"},
	{"hurry hurries hurried", "prioritize, or urgent"},
	{"likeness", "fingerprint"},
	{"lapse lapses lapsed", "expire"},
	{"doubt doubts doubted doubting doubtful", "uncertainty, suspect, or reread"},
	{"witnessed unwitnessed", "reported, or evidence: a witness is a voter without files"},
	{"anew", "again, or restart"},
	{"mend mended", "repair"},
}

// vagueTypes has words that say too little as the whole name of a type in the program.
var vagueTypes = []string{"place", "keeper", "standing", "wish", "ground", "sight", "moment", "turn"}

var wordInName = regexp.MustCompile(`[A-Z]?[a-z]+`)

// retiredWordIn returns the first retired word of a name and its replacement, or two empty strings.
func retiredWordIn(name string) (word, instead string) {
	for _, word := range wordInName.FindAllString(name, -1) {
		word = strings.ToLower(word)
		for _, r := range retiredWords {
			if slices.Contains(strings.Fields(r.forms), word) {
				return word, r.instead
			}
		}
	}
	return "", ""
}

// declaredNames yields the names that a file declares: also those of fields, parameters and local variables.
func declaredNames(file *ast.File) iter.Seq[*ast.Ident] {
	return func(yield func(*ast.Ident) bool) {
		for n := range ast.Preorder(file) {
			var names []*ast.Ident
			switch n := n.(type) {
			case *ast.FuncDecl:
				names = append(names, n.Name)
			case *ast.TypeSpec:
				names = append(names, n.Name)
			case *ast.ValueSpec:
				names = n.Names
			case *ast.Field:
				names = n.Names
			case *ast.AssignStmt:
				names = definedBy(n.Tok, n.Lhs...)
			case *ast.RangeStmt:
				names = definedBy(n.Tok, n.Key, n.Value)
			}
			for _, name := range names {
				if !yield(name) {
					return
				}
			}
		}
	}
}

func definedBy(assignment token.Token, targets ...ast.Expr) (names []*ast.Ident) {
	for _, x := range targets {
		if name, ok := x.(*ast.Ident); ok && assignment == token.DEFINE {
			names = append(names, name)
		}
	}
	return names
}

// TestNamesHaveNoRetiredWords checks the names of all files and directories, and all declarations, also in tests.
func TestNamesHaveNoRetiredWords(t *testing.T) {
	t.Chdir(root)
	fset := token.NewFileSet()
	check := func(where, name string) {
		if word, instead := retiredWordIn(name); word != "" {
			t.Errorf("%s: %s has the retired word %q: write %s", where, name, word, instead)
		}
	}
	err := filepath.WalkDir(".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (d.Name() == ".git" || d.Name() == "resonate-demo"):
			return filepath.SkipDir
		}
		if check(name, d.Name()); d.IsDir() || !strings.HasSuffix(name, ".go") {
			return nil
		}
		file, err := parser.ParseFile(fset, name, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for id := range declaredNames(file) {
			check(fset.Position(id.Pos()).String(), id.Name)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestTypeNamesSaySomething(t *testing.T) {
	for _, s := range sources(t) {
		for n := range ast.Preorder(s.file) {
			spec, ok := n.(*ast.TypeSpec)
			if ok && inProgram(s.pkg) && slices.Contains(vagueTypes, strings.ToLower(spec.Name.Name)) {
				t.Errorf("%s: the type %s needs a name that a reader can search for, such as a compound noun", s.path, spec.Name.Name)
			}
		}
	}
}

func TestRetiredWordsAreFoundOnlyAsWholeWords(t *testing.T) {
	for name, want := range map[string]string{
		"lockPatience": "patience", "TendLoans": "tend", "circle_linux.go": "circle", "TestACircle": "circle",
		"rival-moves.txt": "rival", "arrival": "", "EnsureRecord": "", "extend": "", "elapsed": "",
	} {
		if got, _ := retiredWordIn(name); got != want {
			t.Errorf("%s: got the retired word %q, want %q", name, got, want)
		}
	}
}
