package layout

import (
	"go/ast"
	"go/types"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// placers are the packages below replica that may create, rename and remove a user's paths. temps finishes what
// placer has swapped out.
var placers = []string{"placer", "temps"}

// changesPath matches the methods of package beneath that change a name or a content. Each takes a fault label first.
var changesPath = regexp.MustCompile(`^(Create|Exchange(If|Told)?|Link|Mkdir(All)?|Move(Told)?|Remove(Dir)?|Reopen|Symlink|WriteFile)$`)

// ownFileLabels begin the fault labels of operations on resonate's own files: temporary, staged, shelved or probed.
var ownFileLabels = []string{
	"apply.link", "before.", "build.apart", "build.mkdir", "build.move", "build.remove", "commit.generation",
	"fetch.create", "git.whole", "git.write", "lease.probe", "ondemand.remove", "put.create", "put.open", "recover.claim",
	"recover.remove", "resolve.create", "resolve.remove", "resolve.whole", "restore.create", "restore.remove", "restore.whole",
	"shelf.", "waiting.", "tick.", "undo.link", "undo.over",
}

func TestOnlyPlacerChangesUsersPaths(t *testing.T) {
	for _, s := range sources(t) {
		if !within(s.pkg, "replica") || slices.Contains(placers, path.Base(s.pkg)) {
			continue
		}
		for n := range ast.Preorder(s.file) {
			if call, ok := n.(*ast.CallExpr); ok && changesUsersPath(call) {
				t.Errorf("%s: %s: use package placer, or add the label to ownFileLabels", s.path, types.ExprString(call))
			}
		}
	}
}

func changesUsersPath(call *ast.CallExpr) bool {
	method, ok := call.Fun.(*ast.SelectorExpr)
	if !ok || len(call.Args) < 2 {
		return false
	}
	label, labelled := strings.CutPrefix(types.ExprString(call.Args[0]), `"`)
	if !labelled {
		return method.Sel.Name == "Archive"
	}
	own := slices.ContainsFunc(ownFileLabels, func(start string) bool { return strings.HasPrefix(label, start) })
	return !own && changesPath.MatchString(method.Sel.Name)
}
