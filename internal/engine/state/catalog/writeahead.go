package catalog

import (
	"iter"
	"slices"
	"time"

	"resonate/internal/engine/state/intent"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/merkle"
)

// After a kill, a node must still know all that it has sent to its peers. A peer may act on a message at once, and a
// file that this node has deleted or moved would otherwise come back from there. So the node writes its new state to
// the log of intents before it sends any message. It uses write(2) without a sync, which survives a kill. The next
// group commit puts the state into the index, and cuts the log.

// writeAheadLog is the state of that log. A node that meets no peer writes nothing to it.
type writeAheadLog struct {
	begun    bool           // from then on, the logged state of a path is never older than its state in the index
	unlogged []string       // paths that have changed since they were logged; some more than once
	lists    []nameList     // further such paths
	bundles  []index.Intent // not logged yet. They are older than the states of unlogged
	seen     merkle.Hash    // the hash that WriteAheadSeen has last logged
	again    time.Time      // when to retry after an error
	err      error
}

// A nameList stands for the paths of names in a directory.
type nameList struct {
	dir   string
	names []string
}

// WriteAheadSeen is WriteAhead for a message that also says what the members have seen. seen is a hash of that: if it
// has changed, the replica's metadata is logged too.
func (cat *Catalog) WriteAheadSeen(seen merkle.Hash) {
	if seen == cat.commit.log.seen {
		_ = cat.WriteAhead()
	} else if cat.WriteAheadMeta() == nil {
		cat.commit.log.seen = seen
	}
}

// WriteAheadMeta is WriteAhead, and also logs the replica's metadata, which says what it has seen.
func (cat *Catalog) WriteAheadMeta() error {
	return cat.WriteAhead(intent.Seen(cat.o.Host.Meta(false)))
}

// Replay reads the log of an earlier run. It calls load with the last logged state of each path. It returns the
// positions of those intents by path, and the last logged metadata or nil. After a loss of power (unclean) the folder
// may be older than the log, so Replay loads no path.
func (cat *Catalog) Replay(intents []index.Intent, unclean bool, load func(index.Intent)) (map[string]int, *index.Meta) {
	l, announced := &cat.commit.log, make(map[string]int)
	var seen *index.Meta
	for n, i := range intents {
		switch kind := intent.KindOf(i); {
		case kind == intent.KindSeen:
			seen = i.Meta
		case !kind.HasRecord() || folder.Allowed(i.Path) != nil:
			continue
		case unclean:
			l.unlogged = append(l.unlogged, i.Path) // the next start must not trust it either
		default:
			announced[i.Path] = n
		}
		l.begun = true
	}
	unlogged := l.unlogged
	for n, i := range intents {
		if last, ok := announced[i.Path]; ok && last == n {
			load(i)
		}
	}
	l.unlogged = unlogged // logging these again would hide the later intents from the next start
	return announced, seen
}

// How many records and bundles are written at a time.
const (
	logMany    = 512
	logBundles = 64
)

// add notes that the state of path must be logged before the next message is sent.
func (l *writeAheadLog) add(path string) {
	if n := len(l.unlogged); l.begun && (n == 0 || l.unlogged[n-1] != path) {
		l.unlogged = append(l.unlogged, path)
	}
}

// addNames is add for the paths of names in a directory.
func (l *writeAheadLog) addNames(dir string, names []string) {
	if l.begun {
		l.lists = append(l.lists, nameList{dir, names})
	}
}

// paths yields the paths that are to be logged.
func (l *writeAheadLog) paths() iter.Seq[string] {
	slices.Sort(l.unlogged)
	l.unlogged = slices.Compact(l.unlogged)
	return func(yield func(string) bool) {
		for _, path := range l.unlogged {
			if !yield(path) {
				return
			}
		}
		for _, list := range l.lists {
			for _, name := range list.names {
				if !yield(merkle.Join(list.dir, name)) {
					return
				}
			}
		}
	}
}

// addBundle is add for the files of a bundle.
func (l *writeAheadLog) addBundle(dir string, b *index.Bundle) {
	if b.IsLoose() {
		l.addNames(dir, b.Names())
	} else if l.begun {
		l.bundles = append(l.bundles, intent.WithNext(intent.Bundle(dir, b, "")))
	}
}

// WriteAhead logs the changed paths, and then last. The loop calls it before it sends any message. If the write fails,
// the message is sent anyway, and a later call tries again.
func (cat *Catalog) WriteAhead(last ...index.Intent) error {
	l := &cat.commit.log
	if !l.begun {
		l.begun = true
		for dir, bundles := range cat.commit.unsaved {
			for _, b := range bundles {
				l.addBundle(dir, b)
			}
		}
		l.unlogged = append(l.unlogged, slices.Sorted(cat.dirty.single.All())...)
		for dir, names := range cat.dirty.allLists() {
			l.addNames(dir, names)
		}
		for _, c := range cat.commit.writing {
			if len(c.Names) > 0 {
				l.addNames(c.Path, c.Names)
			} else {
				l.unlogged = append(l.unlogged, c.Path)
			}
		}
	}
	if len(l.unlogged)+len(l.lists)+len(last) == 0 {
		return nil
	}
	if l.err != nil && time.Now().Before(l.again) {
		return l.err
	}
	if l.err = cat.logChanged(last); l.err != nil {
		l.again = time.Now().Add(time.Second)
		cat.o.Log.Debug("cannot log the latest changes: a crash now would lose the record of what was sent", "cause", l.err)
	}
	return l.err
}

// logChanged logs the state of the unlogged paths, and then last. After a kill either all of it counts, or none.
func (cat *Catalog) logChanged(last []index.Intent) error {
	if err := cat.o.Root.At("publish.intent"); err != nil {
		return err
	}
	l := &cat.commit.log
	bundles := l.bundles
	for ; len(bundles) > logBundles; bundles = bundles[logBundles:] {
		if err := cat.intents.Append(bundles[:logBundles]...); err != nil {
			return err
		}
	}
	list := append(make([]index.Intent, 0, len(bundles)+min(len(l.unlogged), logMany)+len(last)), bundles...)
	for path := range l.paths() {
		if len(list) >= logMany {
			if err := cat.intents.Append(list...); err != nil {
				return err
			}
			list = list[:0]
		}
		list = append(list, intent.WithNext(intent.Record(cat.o.Host.Save(path))))
	}
	list = append(list, last...)
	list[len(list)-1].More = false
	if err := cat.intents.Append(list...); err != nil {
		return err
	}
	l.bundles, l.lists = nil, nil
	if l.unlogged = l.unlogged[:0]; cap(l.unlogged) > logMany {
		l.unlogged = nil
	}
	return nil
}
