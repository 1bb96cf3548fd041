package layout

import (
	"go/ast"
	"go/types"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// stages sorts the files of package replica. A stage may ask any other a question. But it acts only through the stages
// after it in this list, and leaves a mark for the others. The last one is what all share.
var stages = []*regexp.Regexp{
	regexp.MustCompile(`^(replica|turn|freememory|recover\.go|recover_uploads|receive_sessions|` + // the loop, and its callers
		`api_|lazy|mount_|export|listing|selection|deprecated|undelete|lock_(service|rollback|barrier))`),
	regexp.MustCompile(`^(receive|apply|git|inuse)`),
	regexp.MustCompile(`^(publish|lock|notes|relocate|unselected|recover_)`),
	scanStage,
	regexp.MustCompile(``),
}

var scanStage = regexp.MustCompile(`^(scan|ignore|links)`)

// actions change the tree or a queue of incoming versions. The placer changes the disk.
var actions = []string{"enter", "enqueue", "putAhead", "drop", "placer"}

const (
	rebasesUnderLock = "a rebase writes the file while it has the lock, and publishes what it has written"
	adoptsBeforeSent = "an equal file must take the peer's version before it gets one of its own"
	keepsBeforeUndo  = "the user's content must have its conflict copy before the change is dropped"
	undoesAtOnce     = "a hold that is being undone always has the synced version in its queue"
)

// againstTheOrder has the calls that act through an earlier stage of that list.
var againstTheOrder = map[string]string{
	"putRebased>applyCopyOfTheirs":        rebasesUnderLock,
	"putRebased>put":                      rebasesUnderLock,
	"putTheirs>put":                       rebasesUnderLock,
	"putTheirs>putOf":                     rebasesUnderLock,
	"putTheirs>putMetadata":               rebasesUnderLock,
	"putMetadataOver>putMetadata":         rebasesUnderLock,
	"accept>adoptFound":                   adoptsBeforeSent,
	"subtreeRead>adoptBundles":            adoptsBeforeSent,
	"undoLocked>setAside":                 keepsBeforeUndo,
	"giveUpName>setAside":                 keepsBeforeUndo,
	"leaveToUser>withdraw":                undoesAtOnce,
	"markIgnored>withdraw":                undoesAtOnce,
	"publish>enqueue":                     "a version that the change has not seen leaves the tree, and would be in no queue",
	"relocate>followMove":                 "a download must not end under the old name",
	"setSyncedSilently>moveJournalsAlong": "by whichever route a database's conflict copy arrives, the next version may replace its journals",
	"collectReads>subtreeRead":            "the files of a new directory are published without a state for each",
	"scanEnded>triageFound":               "the rules for holds depend on whether the first scan has ended",
}

// scanCallers has the functions outside the scan that scan a path instead of marking it.
var scanCallers = map[string]string{
	"RepairChange": "resonate check reports what the scan has found",
	"Decided":      "it approves the change that the scan finds",
	"isSynced":     "it runs after each turn, so a mark would keep the loop busy",
	"makeWay":      "a directory is made again only if the scan finds no deletion",
	"precedingDir": "a directory must have its change before its contents are published",
	"noteAccepted": "the same",
	"Check":        "a database waits for the journal that the scan finds",
}

// A function is one of package replica, with the methods and fields of Replica that it uses.
type function struct {
	name, file string
	ofReplica  bool
	uses       []string
}

func (f function) stage() int {
	return slices.IndexFunc(stages, func(s *regexp.Regexp) bool { return s.MatchString(f.file) })
}

// replicaFunctions relies on the convention that a *Replica is named r.
func replicaFunctions(t *testing.T) (all []function) {
	for _, s := range sources(t) {
		for _, decl := range s.file.Decls {
			d, ok := decl.(*ast.FuncDecl)
			if !ok || s.pkg != "replica" {
				continue
			}
			f := function{name: d.Name.Name, file: path.Base(s.path)}
			f.ofReplica = d.Recv != nil && types.ExprString(d.Recv.List[0].Type) == "*Replica"
			for n := range ast.Preorder(d) {
				if use, ok := n.(*ast.SelectorExpr); ok && strings.HasSuffix("."+types.ExprString(use.X), ".r") {
					f.uses = append(f.uses, use.Sel.Name)
				}
			}
			all = append(all, f)
		}
	}
	return all
}

func TestStagesActInOneDirection(t *testing.T) {
	methods, acts := make(map[string]function), make(map[string]bool)
	for _, f := range replicaFunctions(t) {
		if f.ofReplica {
			methods[f.name] = f
		}
	}
	for _, name := range actions {
		acts[name] = true
	}
	for before := 0; before != len(acts); {
		before = len(acts)
		for name, f := range methods {
			if name != "linkIsStale" && slices.ContainsFunc(f.uses, func(use string) bool { return acts[use] }) { // that only asks the placer
				acts[name] = true
			}
		}
	}
	var found []string
	for _, f := range methods {
		for _, use := range f.uses {
			if called, ok := methods[use]; ok && acts[use] && called.stage() < f.stage() {
				found = append(found, f.name+">"+use)
			}
		}
	}
	wantListed(t, found, againstTheOrder)
}

func TestOtherStagesMarkInsteadOfScanning(t *testing.T) {
	var found []string
	for _, f := range replicaFunctions(t) {
		if !scanStage.MatchString(f.file) && slices.Contains(f.uses, "scanPath") {
			found = append(found, f.name)
		}
	}
	wantListed(t, found, scanCallers)
}

func wantListed(t *testing.T, found []string, reasons map[string]string) {
	t.Helper()
	slices.Sort(found)
	for _, name := range slices.Compact(slices.Clone(found)) {
		if reasons[name] == "" {
			t.Errorf("%s runs against the order of stages: leave a mark (replica/marks.go), or list it with its reason", name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(reasons)) {
		if !slices.Contains(found, name) {
			t.Errorf("%s is no exception any more: remove it from the list", name)
		}
	}
}
