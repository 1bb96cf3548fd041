package storesync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"resonate/internal/engine/replica"
	"resonate/internal/reconcile"
	"resonate/internal/store/format"
	"resonate/merkle"
	"resonate/pkg/appfiles"
	"resonate/syncproto"
)

// This file decides which heads are played, and what each play shows to the replica. session.go then runs the play.
//
// A play must never announce a file whose content the store cannot supply, or the replica would wait for it in vain. So
// prepare edits the view's tree in place: it hides such files and the expired tombstones, shows stand-ins
// (fallbackversions.go), and applies renames (moves.go). restore undoes those edits after the play.
//
// The absence of a hidden file must not be taken for its deletion. So a play that hides files claims to have seen
// nothing (replay.seen is nil).

// replayState is the state of this machine as a reader.
type replayState struct {
	downloads    *downloads // nil unless a play runs or is interrupted
	readingSince time.Time  // when playAll last began
	interrupted  bool       // the last playAll was interrupted, and has to continue
	consulted    bool       // a replica that is joining has set its outdated files aside

	refused map[format.Name]error // the packs that cannot be downloaded now, which plays skip
	reread  retryPlan             // when to retry packs that were denied, or may arrive late
	sound   map[string]time.Time  // when this machine has read the packs that others could not, by name
}

// An outcome is the result of the last play of a head, in which that snapshot was presented to the replica.
type outcome struct {
	tried   bool
	applied bool   // the replica has all that the play has shown
	missing int    // files that were left out, because their contents are not in the store
	example string // the path of one missing file
	partial bool   // files were left out, because they are missing or their writer ignores them
	lacked  bool   // some content was not in the store, although the replica may have had it
	gains   int    // index.gains at the time of the play, to notice new packs since

	hidden map[string]*merkle.Entry // all that was left out; nil if a pack's download was denied
}

// playAll plays the heads that are new, and those whose missing contents may have arrived. With retry it also plays
// those that the replica has not applied, and serves the contents that the replica waits for.
func (s *Store) playAll(ctx context.Context, retry bool) error {
	if !s.consulted {
		if err := s.o.Replica.ConsultStore(ctx, s.o.Keys.ID(), s.past()); err != nil {
			return err
		}
		s.consulted = true
	}
	if s.readingSince = time.Now(); retry || s.reread.isDue() {
		if err := s.retryPacks(ctx); err != nil {
			return err
		}
	}
	if err := s.playMembers(ctx, retry); err != nil {
		return err
	}
	defer releaseContents(s.views)
	return s.playFinal(ctx, retry)
}

// playMembers plays the members' heads that are new, and those whose missing contents may have arrived. With retry it
// also plays those that the replica has not applied.
func (s *Store) playMembers(ctx context.Context, retry bool) error {
	due := slices.DeleteFunc(slices.Collect(maps.Values(s.views)), func(v *view) bool {
		again := v.partial && (retry || v.gains != s.index.gains) || retry && (!v.applied || v == s.own() && s.waiting > 0)
		return v.tried && !again
	})
	if len(due) == 0 {
		return nil
	}
	most := ownChangesTime
	if onlyOwn := len(due) == 1 && due[0] == s.own(); s.isFlushing() || s.unfinished && onlyOwn {
		most = shortPlay
	}
	if err := s.o.Replica.AwaitOwnChanges(ctx, most); err != nil {
		return err
	}
	if s.readingSince = time.Now(); !s.interrupted && !s.unfinished && s.hasNewChanges(ctx) {
		s.interrupt.raise()
	}
	root, _, err := s.o.Replica.Export(ctx, nil)
	if err != nil {
		return err
	}
	// A machine that was restored from a backup must first get back what it has lost. Otherwise the newest comes first.
	mine := func(v *view) merkle.Stamp { return max(seen(v.head).Of(s.self), root.Members[0].Seen.Of(s.self)) }
	slices.SortFunc(due, func(a, b *view) int {
		return cmp.Or(cmp.Compare(mine(b), mine(a)), b.head.Time.Compare(a.head.Time), compareNames(a.head.Name, b.head.Name))
	})
	if i := slices.Index(due, s.own()); i >= 0 && s.interrupted { // this play would last until the download ends
		due = append(slices.Delete(due, i, i+1), s.own())
	}
	defer s.begin(reading, 0)()
	s.publish()
	for i, v := range due {
		if err := s.playHead(ctx, v); err != nil {
			for _, later := range due[i:] {
				later.tried = false
			}
			return err
		}
	}
	return nil
}

// playHead plays a head. If a pack cannot be read, it plays the head again without the files that need it.
func (s *Store) playHead(ctx context.Context, v *view) error {
	s.beginDownloads(ctx)
	for {
		p, err := s.prepare(ctx, v)
		if err != nil {
			return err
		}
		applied, err := p.run(ctx)
		p.restore()
		if good := s.downloads.takeGood(); len(good) > 0 {
			s.noteSound(good...)
			s.reindex()
		}
		if err != nil {
			if err = s.skipFailedPack(ctx, err); err == nil {
				continue
			}
		}
		outdated := errors.Is(err, errOvertaken) || errors.Is(err, replica.ErrSessionOutdated)
		if outdated || err == nil && p.broughtRule() {
			continue
		}
		s.caughtUp = s.caughtUp || applied && p.seen != nil
		v.outcome = outcome{
			tried: err == nil, applied: applied, missing: p.missing, example: p.example, partial: p.isPartial(),
			lacked: p.lacked, gains: s.index.gains,
		}
		if len(s.refused) == 0 {
			v.hidden = p.hidden
		}
		return err
	}
}

// A replay shows one head, a machine's snapshot, to the replica.
type replay struct {
	s        *Store
	head     *format.Head
	tree     *merkle.Tree             // the snapshot's tree, as edited for this play
	hidden   map[string]*merkle.Entry // the entries taken out of tree, or replaced by earlier versions
	unmoved  map[string]*merkle.Entry // the entries before renames were applied; nil: there was none
	missing  int                      // how many files are left out because the store lacks their contents
	example  string
	lacked   bool
	withheld string // a file that is left out because its writer ignores it, or that is a mismatched journal
	feeds    bool   // new directories are announced with the contents of their small files

	yields bool                     // the play may be interrupted so that a head can be written
	rules  map[string]*merkle.Entry // the ignore files that must be applied before any upload
	notes  []*reconcile.MoveNote    // the notes of moves that the replica lacks, sorted

	*knowledge
	reported map[merkle.NodeID]merkle.Vector // what each member has seen, by the heads alone
	shown    bool                            // the replica is shown the snapshot's tree; false: an empty tree
	seen     merkle.Vector                   // the stamps that the tree claims to have seen; nil: it proves no deletion
}

// prepare decides what the play of the snapshot v shows. If the head is too old to be played (horizon.go), the play
// shows an empty tree, and only passes on what the members have seen. The head's writer replaces it in its next round.
func (s *Store) prepare(ctx context.Context, v *view) (*replay, error) {
	root, err := s.exportLatest(ctx)
	if err != nil {
		return nil, err
	}
	p := &replay{s: s, head: v.head, tree: new(merkle.Tree), hidden: make(map[string]*merkle.Entry), knowledge: newKnowledge(s.o.Keys.ID())}
	for node := range s.newest { // tombstones also wait for a writer whose head cannot be read
		p.add([]syncproto.Known{{Node: node}}, nil)
	}
	for _, h := range s.signed() {
		p.addHead(h)
	}
	p.reported = maps.Clone(p.seenBy)
	p.add(root.Members, root.Horizon)
	p.yields = s.mayWriteEarly(root.Members[0].Seen)
	if p.shown = p.isCurrent(v.head) && (!s.o.SendOnly || v == s.own()); p.shown {
		p.tree, p.feeds = &v.tree, s.wantsAll(ctx)
		differing := p.arrange(v)
		if !p.isPartial() && (v != s.own() || s.trustsOwn()) && !p.mayNeedDeleted(differing, root.Members[0].Seen) {
			p.seen = seen(v.head)
		}
	}
	return p, nil
}

// arrange edits the tree of the snapshot v into the one that is shown to the replica. It returns at least the paths at
// which the result differs from the replica's tree. It looks only at differing paths, because a version that the
// replica has needs no content and changes no file.
func (p *replay) arrange(v *view) (differing []string) {
	differing = slices.Collect(p.tree.Differences(&p.s.mirror))
	p.leaveOut(v, differing)
	differing = p.followMoves(slices.AppendSeq(differing, maps.Keys(p.hidden)))
	p.rules, p.notes = p.newRules(differing), p.newNotes(differing)
	return differing
}

// differsAt reports whether the played tree and the replica's have different entries at a path, or only one has any.
func (p *replay) differsAt(path string) bool {
	return p.tree.Get(path).Hash() != p.s.mirror.Get(path).Hash()
}

// isPartial reports whether files are left out. Their absence must not pass for a deletion.
func (p *replay) isPartial() bool { return p.missing > 0 || p.withheld != "" }

// broughtRule reports whether the replica no longer needs the content of a file that the play has left out, as after
// the play has brought an ignore rule for it. A repeated play can then include that file. Only one such file is
// checked.
func (p *replay) broughtRule() bool {
	return p.isPartial() && p.s.o.Replica.NeedsNoContent(cmp.Or(p.example, p.withheld))
}

// exportLatest updates s.mirror, the copy of the replica's tree, if that is possible now. It returns the replica's
// root.
func (s *Store) exportLatest(ctx context.Context) (*syncproto.Root, error) {
	root, _, err := s.o.Replica.Export(ctx, &s.mirror)
	if errors.Is(err, replica.ErrNotExportable) { // the older copy of the tree will do
		root, _, err = s.o.Replica.Export(ctx, nil)
	}
	return root, err
}

// supersedes reports whether the replica has the version e of a path or a later one, according to the last copy of its
// tree.
func (s *Store) supersedes(path string, e *merkle.Entry) bool {
	mine := s.mirror.Get(path)
	return mine != nil && mine.Version.Vector.Covers(e.Version.Vector)
}

// trustsOwn reports whether the play of this machine's head may confirm to the replica that it has all of its own
// changes. The machine may have been restored from a backup, and a head that is now broken or missing may be the only
// evidence of that. So it takes either all heads, or one that was applied completely since the start.
func (s *Store) trustsOwn() bool { return s.caughtUp || len(s.broken)+len(s.older()) == 0 }

// wantsAll reports whether this machine stores every file: it has no ignore patterns of its own, and has selected
// everything. Only then can small files be sent with their directories without downloading any in vain.
func (s *Store) wantsAll(ctx context.Context) bool {
	patterns, unusable := s.o.Replica.Ignored(ctx)
	selection, err := s.o.Replica.Selection(ctx, "")
	return err == nil && unusable == nil && len(patterns) == 0 && selection.All && len(selection.Unselected) == 0
}

// leaveOut hides from the play the expired tombstones, and the files whose contents the replica would want and could
// not get. Some of these are withheld: the head's writer ignores them, and so does not upload them. If there are
// others, it shows the last completely stored versions instead (fallbackversions.go). differing are the paths at which
// the snapshot v differs from the replica's tree.
func (p *replay) leaveOut(v *view, differing []string) {
	s := p.s
	expired := v.expiry.at(&v.tree, p.horizon)
	// contents says whether the replica has a content. If it is needed at all, the loop over differing calls it first,
	// so it is computed before hide changes the tree.
	contents := sync.OnceValue(func() func(merkle.Hash) bool {
		p.lacked = true
		return cmp.Or(s.own(), new(view)).contentsOf(&s.mirror)
	})
	isMissing := func(path string, e *merkle.Entry) bool {
		return e.Live() && !s.all(e, s.isReadable) && !s.supersedes(path, e) && !s.o.Replica.NeedsNoContent(path) && !contents()(e.Content)
	}
	units := make(map[appfiles.Unit]bool) // of the withheld files
	var mismatched []string
	for _, path := range differing {
		e := p.tree.Get(path)
		if e == nil {
			continue
		}
		p.feeds = p.feeds && (e.Live() || !s.mirror.Get(path).Live())
		switch {
		case p.isMismatchedJournal(path, e):
			p.withheld, mismatched = path, append(mismatched, path)
		case !isMissing(path, e):
		case v.withheld[path]:
			p.withheld, units[appfiles.Named(path)] = path, true
		default:
			p.missing, p.example = p.missing+1, cmp.Or(p.example, path)
		}
	}
	if len(units) > 0 {
		isWithheld := func(path string, _ *merkle.Entry) bool { return units[appfiles.Named(path)] }
		p.hide(p.matching(slices.Collect(maps.Keys(v.withheld)), isWithheld))
	}
	if p.missing > 0 {
		p.standIn(v.standIns)
		missing := p.matching(differing, isMissing)
		p.hide(missing)
		p.leaveOutUnits(missing)
		expired = slices.AppendSeq(expired, maps.Keys(v.standIns.entries))
	}
	p.hide(mismatched)
	p.hide(p.matching(expired, p.isExpired))
}

// isMismatchedJournal reports whether e is a database's journal whose writer lacked a change of the database that the
// replica has. SQLite would apply the journal to the wrong content, so the play hides it. Its writer resolves the
// conflict later, and stores the result in its next head.
func (p *replay) isMismatchedJournal(path string, e *merkle.Entry) bool {
	u, role := appfiles.Of(path, appfiles.ByName)
	if role != appfiles.Journal || !e.Live() || p.s.supersedes(path, e) || p.s.o.Replica.Ignores(path) {
		return false
	}
	mine, theirs := p.s.mirror.Get(u.Root), p.tree.Get(u.Root)
	if !mine.Live() || !theirs.Live() || merkle.SameContent(mine, theirs) {
		return false
	}
	if mine.Version.Vector.Covers(theirs.Version.Vector) && path == appfiles.Log(u.Root) && reconcile.Continues(e, mine) {
		return false
	}
	return !theirs.Version.Vector.Covers(mine.Version.Vector) && p.s.o.Replica.IsDatabase(u.Root)
}

// leaveOutUnits hides the repositories and databases of the missing files. The replica cannot wait for data that it is
// not shown.
func (p *replay) leaveOutUnits(missing []string) {
	partial := make(map[appfiles.Unit]bool)
	for _, path := range missing {
		partial[appfiles.Named(path)] = true
	}
	p.hide(p.matching(pathsOfUnits(p.tree, partial), func(path string, e *merkle.Entry) bool {
		return appfiles.Named(path).Kind == appfiles.Git || !e.IsDir()
	}))
}

// isExpired reports whether e is a tombstone that the replica would drop.
func (p *replay) isExpired(_ string, e *merkle.Entry) bool {
	return !e.Live() && p.horizon.Covers(e.Version.Vector)
}

// matching returns those of some paths whose entries in the tree match.
func (p *replay) matching(paths []string, match func(string, *merkle.Entry) bool) (matches []string) {
	for _, path := range paths {
		if e := p.tree.Get(path); e != nil && match(path, e) {
			matches = append(matches, path)
		}
	}
	return matches
}

// hide takes the entries at some paths out of the tree, until restore is called.
func (p *replay) hide(paths []string) {
	for _, path := range paths {
		e := p.tree.Get(path)
		if _, moved := p.unmoved[path]; !moved && e != nil {
			p.hidden[path] = cmp.Or(p.hidden[path], e)
		}
		p.tree.Remove(path)
	}
}

// restore undoes all edits that were made to the snapshot's tree to present it to the replica.
func (p *replay) restore() {
	for path, e := range p.unmoved {
		if e == nil {
			p.tree.Remove(path)
		} else {
			p.tree.Put(path, e)
		}
	}
	for path, e := range p.hidden {
		p.tree.Put(path, e)
	}
}

// errOvertaken stops presenting a head to the replica, because the horizon has advanced, and the head is now too old.
var errOvertaken = errors.New("the horizon has passed the head")

// follow adopts the replica's horizon if that has advanced during the play, and hides the tombstones that it covers. It
// returns errOvertaken if the head is then too old to be played.
func (p *replay) follow(root *syncproto.Root) error {
	if p.horizon.Covers(root.Horizon) {
		return nil
	}
	if p.add(root.Members, root.Horizon); p.shown && !p.isCurrent(p.head) {
		return errOvertaken
	}
	p.hide(coveredTombstones(p.tree, p.horizon))
	return nil
}

// leftOut returns the greatest number of files that were missing when any one head was last presented to the replica.
func (s *Store) leftOut() (most int) {
	for _, v := range s.views {
		most = max(most, v.missing)
	}
	return most
}

// ErrNotApplied reports that the replica has not taken all that the store has.
var ErrNotApplied = errors.New("not applied yet: see resonate status")

// unapplied returns an error if the replica lacks changes of another machine that the store has.
func (s *Store) unapplied() error {
	if err := s.refusedError(); err != nil {
		return err
	}
	for _, node := range merkle.SortedNodes(s.views) {
		if v := s.views[node]; v.tried && !v.applied && node != s.self {
			return fmt.Errorf("some changes of %s in the store are %w", s.nameOf(node), ErrNotApplied)
		}
	}
	return nil
}
