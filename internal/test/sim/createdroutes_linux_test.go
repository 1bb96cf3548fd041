package sim

import (
	"testing"

	"resonate/internal/test/level"
)

// TestNewFileFollowsNoRename has one user rename a file, while the other deletes it and uses its name again.
func TestNewFileFollowsNoRename(t *testing.T) {
	level.E2E(t)
	const start, filed, none = "D/b=b f=first", "move f D/filed", "A,B: now splits"
	for _, o := range []moveOutcome{
		{"created", filed, "rm f; write f=new", "D/b=b D/filed=first f=new", none},
		{"edited", filed, "rm f; write f=new; write f=2; write t=3; move t f", "D/b=b D/filed=first f=3", none},
		{"saved by vim", filed, "rm f; write f=new; move f f.bak; write f=2; rm f.bak", "D/b=b D/filed=first f=2", none},
		{"saved by Word", filed, "rm f; write f=new; write t=2; move f old; move t f; rm old", "D/b=b D/filed=first f=2", ""},
		{"downloaded", filed, "rm f; write part=new; move part f", "D/b=b D/filed=first f=new", none},
		{"downloaded at once", filed, "rm f; write part=n; write part=new, move part f", "D/b=b D/filed=first f=new", none},
		{"filed too", filed, "rm f; write f=new; move f D/other", "D/b=b D/filed=first D/other=new", none},
		{"filed under the same name", filed, "rm f; write f=new; " + filed, "D/b=b D/filed*=first D/filed*=new", none},
		{"both file the first", filed, filed + "; sleep 1s; write f=new", "D/b=b D/filed=first f=new", none},
		{"with its directory", "move D/b g", "rm D; write D/b=new", "D/b=new f=first g=b", none},
		{"a new directory", "move D N", "rm D; write D/b=new", "D/b=new N/b=b f=first", none},
		{"in a renamed directory", "move D N", "rm D/b; write D/b=new", "N/b=new f=first", none},
		{"renamed with its directory", "move D N; move N/b N/filed", "rm D/b; write D/b=new", "N/b=new N/filed=b f=first", none},
	} {
		o.playRoutes(t, start, "passes", "away with locks", "store, mover first") // there B's daemon sees no deletion
		o.name, o.a, o.b = o.name+", the other way round", o.b, o.a
		o.playRoutes(t, start, "passes", "store, mover last")
	}
	// Connected nodes have a conflict before the rename.
	edited := moveOutcome{"the first is edited", "rm f; write f=new; move f g", "write f=edited", "D/b=b f=edited g=new", ""}
	edited.playRoutes(t, start, "passes", "store, mover last", "connected")
}

// TestUnwatchedNewFileFollowsNoRename has contents that tell a new file from a save, where no daemon sees the deletion.
func TestUnwatchedNewFileFollowsNoRename(t *testing.T) {
	level.E2E(t)
	const start = "D/b=b note=1|2 scan=~1"
	for _, o := range []moveOutcome{
		{"text", "move note g", "rm note; write note=3|4", "D/b=b g=1|2 note=3|4 scan=~1", ""},
		{"binary", "move scan g", "rm scan; write scan=~2", "D/b=b g=~1 note=1|2 scan=~2", ""},
		{"filed too", "move scan g", "rm scan; write scan=~2; move scan h", "D/b=b g=~1 h=~2 note=1|2", ""},
		{"at once", "move scan g", "rm scan, write scan=~2", "D/b=b g=~1 note=1|2 scan=~2", "A,B: splits scan=*"},
		{"filed at once", "move scan g", "rm scan, write scan=~2, move scan h", "D/b=b g=~1 h=~2 note=1|2", ""},
		{"checked out", "move note g", "rm note, write note=1|3", "D/b=b g=1|3 scan=~1", ""},
		{"a saved text", "move note g", "write t=1|3; move t note", "D/b=b g=1|3 scan=~1", ""},
		{"overwritten", "move scan g", "write scan=~2", "D/b=b g=~1 note=1|2 scan=~2", "A,B: splits scan=*"},
		{"an overwritten text", "move note g", "write note=3|4", "D/b=b g=1|2 note=3|4 scan=~1", "A,B: splits note=*"},
		{"appended to", "move scan g", "write scan=~12", "D/b=b g=~12 note=1|2", ""},
		{"an edited text", "move note g", "write note=1|3", "D/b=b g=1|3 scan=~1", ""},
	} {
		o.playRoutes(t, start)
	}
}

// TestSaveFollowsRename has saves that look like a new file.
func TestSaveFollowsRename(t *testing.T) {
	level.E2E(t)
	for name, save := range map[string]string{
		"sed":       "write t=2; move t f",
		"Word":      "write t=2; move f old; move t f; rm old",
		"vim twice": "move f f.bak; write f=1; rm f.bak; sleep 1s; move f f.bak; write f=2; rm f.bak",
	} {
		moveOutcome{name, "move f g", save, "D/b=b g=2", ""}.playRoutes(t, "D/b=b f=f")
	}
}

// TestEmptyNewFileYields wants the text without a conflict copy, whichever is later.
func TestEmptyNewFileYields(t *testing.T) {
	level.E2E(t)
	const start = "D/b=b f=f"
	for _, o := range []moveOutcome{
		{"new", "write n=text", "write n=", start + " n=text", ""},
		{"in a new directory", "write N/n=text", "write N/n=", start + " N/n=text", ""},
		{"filled", "write n=; write n=text", "write n=; chmod n 600", start + " n=text", ""},
		{"emptied", "write f=text", "write f=", "D/b=b f*=text f*=", ""},
	} {
		o.playRoutes(t, start)
		o.name, o.a, o.b = o.name+", the other way round", o.b, o.a
		o.playRoutes(t, start)
	}
}
