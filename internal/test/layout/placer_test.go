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

// placers are the packages of the engine that may create, rename and remove a user's paths. tempfiles finishes what
// placer has swapped out.
var placers = []string{"placer", "tempfiles"}

// changesPath matches the methods of package safefs that change a name or a content. Each takes a fault label first.
var changesPath = regexp.MustCompile(`^(Create|Exchange(If|AndStat)?|Link|Mkdir(All)?|Move(AndStat)?|Remove(Dir)?|Reopen|Symlink|WriteFile)$`)

// ownFileLabels begin the fault labels of operations on resonate's own files: temporary, staged, unstorable or
// probed.
var ownFileLabels = []string{
	"apply.link", "before.", "build.apart", "build.mkdir", "build.move", "build.remove", "commit.generation",
	"fetch.create", "git.whole", "git.write", "lease.probe", "ondemand.remove", "put.create", "put.open", "recover.claim",
	"recover.remove", "resolve.create", "resolve.remove", "resolve.whole", "restore.create", "restore.remove", "restore.whole",
	"room.", "unstorable.", "waiting.", "tick.", "undo.link", "undo.over", "upload.",
}

func TestOnlyPlacerChangesUsersPaths(t *testing.T) {
	byPlacers := 0
	for _, s := range sources(t) {
		if !within(s.pkg, engine) || s.pkg == engine+"/transfer" { // transfer writes only temporary files
			continue
		}
		for n := range ast.Preorder(s.file) {
			switch call, ok := n.(*ast.CallExpr); {
			case !ok || !changesUsersPath(call):
			case slices.Contains(placers, path.Base(s.pkg)):
				byPlacers++
			default:
				t.Errorf("%s: %s: use package placer, or add the label to ownFileLabels", s.path, types.ExprString(call))
			}
		}
	}
	if byPlacers == 0 {
		t.Errorf("found no change of a path in %s, not even by %q: the test looks in the wrong place", engine, placers)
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
