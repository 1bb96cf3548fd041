package migrate

import (
	"fmt"
	"strings"

	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// Releases 0.2 to 0.4 logged some renames in files. Those are now notes in the index.
const (
	unlockedLog = "renamed-unlocked" // moves that were made without a lock: a stamp and both names
	renamedLog  = "renamed"          // renames of files that are not downloaded: both names
)

// A rename is a line of a log.
type rename struct {
	kind     reconcile.NoteKind
	from, to string
}

// importRenames commits a note for each logged rename. It skips those that have one, as after a crash before the logs
// were removed.
func importRenames(p *Plan, x *index.Index, label safefs.Label) error {
	if p.writes[label] == nil {
		return nil
	}
	renames, err := readRenames(p.State)
	if err != nil {
		return err
	}
	meta, noted := x.Meta(), make(map[rename]bool)
	err = x.Load(func(path string, rec index.Record) error {
		if rec.Entry == nil || !strings.HasPrefix(path, reconcile.NotesDir) {
			return nil
		}
		if n := reconcile.ParseNote(path, rec.Entry); n != nil && n.By.Node == meta.Node {
			noted[rename{n.Kind, n.From, n.To}] = true
		}
		return nil
	})
	if err != nil || meta.Node.IsZero() { // a new index has none of the files that were renamed
		return err
	}
	var changes []index.Change
	for _, r := range renames {
		// The stamps do not follow the clock: a state that was restored from a backup must still look old.
		n := reconcile.PlainNote(r.kind, r.from, r.to, reconcile.Author{Node: meta.Node, Stamp: meta.Reserved + 1})
		if n != nil && !noted[r] && p.Allowed(r.from) == nil && p.Allowed(r.to) == nil {
			changes = append(changes, index.Change{Path: n.Path, Record: &index.Record{Entry: n.Entry}})
			meta.Reserved++
		}
	}
	if len(changes) == 0 {
		return nil
	}
	if err := p.Root.At(label); err != nil {
		return err
	}
	return x.Commit(changes, &meta)
}

// readRenames returns the lines of both logs. It skips a line that a kill has cut short.
func readRenames(state string) (all []rename, _ error) {
	var stamp merkle.Stamp
	var from, to string
	for _, log := range []struct {
		name, format string
		fields       []any
		kind         reconcile.NoteKind
	}{
		{unlockedLog, "%d %q %q\n", []any{&stamp, &from, &to}, reconcile.InParts},
		{renamedLog, "%q %q\n", []any{&from, &to}, reconcile.FormerName},
	} {
		text, _, err := readStored(state, log.name)
		if err != nil {
			return nil, err
		}
		for line := range strings.Lines(string(text)) {
			if _, err := fmt.Sscanf(line, log.format, log.fields...); err == nil {
				all = append(all, rename{log.kind, from, to})
			}
		}
	}
	return all, nil
}

func removeRenameLogs(p *Plan) ([]write, error) { return p.removals(unlockedLog, renamedLog) }
