package sim

import (
	"strings"
	"testing"

	"resonate/internal/test/level"
)

// TestOldNameIsUsedAgain wants the rename of a directory repeated, although something else has taken its old name.
func TestOldNameIsUsedAgain(t *testing.T) {
	level.E2E(t)
	const (
		start    = "D/a=a D/b=b E/a=ea E/e=e F/a=fa"
		filed    = "move D N; mkdir D"
		replaced = "move D N; move E D"
		others   = " E/a=ea E/e=e F/a=fa"
		atN      = "B: same-inode N/b"
	)
	for _, o := range []moveOutcome{
		{"filed", filed, "write D/a=1 D/n=n", "D/ N/a=1 N/b=b N/n=n" + others, atN},
		{"filed against a deletion", filed, "rm D/a", "D/ N/b=b" + others, atN},
		{"filed against renames", filed, "move D/a D/x; move E/e D/e", "D/ N/x=a N/b=b N/e=e E/a=ea F/a=fa", atN},
		{"new files of the same names", filed + "; write D/a=x D/b=y", "write D/a=1", "D/a=x D/b=y N/a=1 N/b=b" + others, atN},
		{"a new file of a deleted name", filed + "; write D/a=x", "rm D/a", "D/a=x N/b=b" + others, atN},
		{"a new file of a renamed name", filed + "; write D/a=x", "move D/a D/z", "D/a=x N/z=a N/b=b" + others, atN},
		{"both create one name", filed + "; write D/n=x", "write D/n=1", "D/n=x N/a=a N/b=b N/n=1" + others, atN},
		{"one file is copied back", filed + "; cp N/a D/a", "write D/a=1", "D/a=a N/a=1 N/b=b" + others, atN},
		{"one file is moved back", filed + "; move N/a D/a", "write D/a=1", "D/a=1 N/b=b" + others, atN},
		{"filed twice", filed + "; write D/a=x; move D M; mkdir D", "write D/a=1", "D/ M/a=x N/a=1 N/b=b" + others, atN},
		{"filed below its own name", filed + "; move N D/N", "write D/a=1", "D/N/a=1 D/N/b=b" + others, "B: same-inode D/N/b"},
		{"a file takes the name", "move D N; write D=x", "write D/a=1", "D=x N/a=1 N/b=b" + others, atN},
		{"both file it", filed, "write D/a=1; " + filed, "D/ N/a=1 N/b=b" + others, atN},
		{"filed against a rename", filed, "move D M", "D/ M/a=a M/b=b" + others, ""},
		{"replaced", replaced, "sleep 1ms", "D/a=ea D/e=e N/a=a N/b=b F/a=fa", atN + "\nA,B: history"},
		{"replaced with ignored files", replaced, "write D/x.tmp=1 E/x.tmp=2", "!E/* ...", "B: files N/x.tmp=1 D/x.tmp=2 ..."},
		{"replaced against edits", replaced, "write D/a=1; write E/a=2", "D/a=2 D/e=e N/a=1 N/b=b F/a=fa", atN},
		{"replaced against an edit of the old", replaced, "write D/a=1", "D/a=ea D/e=e N/a=1 N/b=b F/a=fa", atN},
		{"replaced against a deletion in the new", replaced, "rm E/a", "D/e=e N/a=a N/b=b F/a=fa", atN},
		{"edited and replaced", "write E/a=x; " + replaced, "write E/e=2", "D/a=x D/e=2 N/a=a N/b=b F/a=fa", atN},
		{"thinned and replaced", "rm E/a; " + replaced, "write E/e=2", "D/e=2 N/a=a N/b=b F/a=fa", atN},
		{"replaced by a new one", "write U/a=x; move D N; move U D", "write D/a=1", "D/a=x N/a=1 N/b=b" + others, atN},
		{"replaced and undone", replaced + "; move D E; move N D", "write D/a=1", "D/a=1 D/b=b" + others, "B: same-inode D/b"},
		{"shifted", replaced + "; move F E; mkdir F", "write D/a=1 E/a=2 F/a=3", "N/a=1 N/b=b D/a=2 D/e=e E/a=3 F/", atN},
		{"swapped", replaced + "; move N E", "write D/a=1 E/a=2", "E/a=1 E/b=b D/a=2 D/e=e F/a=fa", "B: same-inode E/b"},
		{"rotated", replaced + "; move F E; move N F", "write D/a=1 E/a=2 F/a=3", "F/a=1 F/b=b D/a=2 D/e=e E/a=3", "B: same-inode F/b"},
		{"saved by way of a backup name", filed + "; write D/a=x D/b=b; rm N", "write D/n=n", "D/a=x D/b=b D/n=n" + others, ""},
	} {
		o.checks = "A,B: now splits\n" + o.checks
		if o.name == "swapped" || o.name == "rotated" { // without the name in between, no order of renames is known
			o.playRoutes(t, start, "passes")
			continue
		}
		o.playRoutes(t, start)
		o.name, o.a = o.name+" without pauses", strings.ReplaceAll(o.a, ";", ",")
		o.playRoutes(t, start, "passes")
	}
}
