package storesync

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"resonate/internal/engine/replica"
	"resonate/internal/folder/statefile"
	"resonate/internal/store/format"
	"resonate/merkle"
	"resonate/pkg/timers"
	"resonate/syncproto"
)

// This file writes this machine's tree to the store, which is the second half of a round (doc.go). write updates the
// mirror, a copy of the replica's tree. It uploads the blocks that no machine offers in the store yet (upload.go), and
// stores the changed entries in segments (segments.go). Last, it stores the head, the signed object that lists the
// segments. So a head never refers to an object that was not stored. It may have files whose contents are not uploaded
// yet: see fallbackversions.go.

// writeState is the state of this machine as a writer.
type writeState struct {
	mirror     merkle.Tree        // a copy of the replica's tree
	lacking    []string           // the files of the stored tree whose contents are not in the store
	due        []string           // the files in lacking that are not ignored here
	notServed  map[string]bool    // files that this machine lacks because the nodes with them ignore them
	dueSince   time.Time          // when the first file in due was found
	refusal    error              // why the store refused the last write: full, read-only or denied
	checked    int                // index.losses when lacking was computed; -1 forces a full check
	unfinished bool               // the last upload was interrupted, and has files left
	total      int64              // bytes of the upload, since it began
	rate       float64            // bytes of blocks a second, of the last large pack; zero: unknown
	withdrawn  map[format.ID]bool // this machine's packs that are marked for deletion

	bulk       *packer                          // uploads in the background during one call of exchange
	listsAhead map[merkle.Hash]merkle.BlockList // the block lists that were read ahead for the next write
	urgent     bool                             // long work was interrupted for the next write
	overtook   bool                             // the last write uploaded small changes ahead of a long upload
	rewrite    retryPlan                        // when to retry a failed write
}

// errNotRecovered keeps a machine that was restored from a backup from replacing a head that has more than it has.
var errNotRecovered = fmt.Errorf("the store has changes that this machine has lost in a power cut or a restore, "+
	"and they are %w", ErrNotApplied)

// hasLostChanges reports whether this machine's head has changes that the replica lacks, and that would be lost if the
// head were replaced. here is what the replica has seen.
//
// If presenting the head to the replica has failed to bring them back, it is enough that another head has them. Waiting
// longer could deadlock: the other writer uploads a damaged content again only after this machine's next head has
// reported the damage.
func (s *Store) hasLostChanges(here merkle.Vector) bool {
	own := s.own()
	for _, v := range s.views {
		if v != own && own.tried {
			here = here.Join(seen(v.head))
		}
	}
	return !own.applied && !here.Covers(seen(own.head))
}

// write uploads what the store lacks, and then writes a head if the last one is out of date. first is set for the first
// write of a call of exchange, which alternates reading and writing. Later ones leave new changes to the next round,
// unless they are urgent, so that a busy folder cannot keep the round from ending. With retry, write also retries the
// files that earlier writes could not upload.
func (s *Store) write(ctx context.Context, first, retry bool) (wrote bool, _ error) {
	// An interrupt makes this write urgent during Store.Flush, or if a new change waits behind an unfinished upload.
	if s.interrupt.take() && (s.isFlushing() || s.unfinished && s.overdue()) {
		s.urgent = true
	}
	s.bulk.settle()
	// Copy the replica's tree. The stamp is read first, so the copy has all changes up to it.
	stamp, err := s.o.Replica.LastOwnChange(ctx)
	if err != nil {
		return false, err
	}
	root, changed, err := s.export(ctx)
	if err != nil {
		return false, err
	}
	if s.notServed, err = s.o.Replica.NotServed(ctx); err != nil {
		return false, err
	}
	// Decide whether to go on. news says that the tree has changes worth a head. They can wait for the next round,
	// unless they are urgent, an upload is unfinished, or the store has lost blocks or this machine's head.
	own := s.own()
	news := slices.ContainsFunc(changed, func(path string) bool { return s.isNews(&own.tree, path, root.Horizon) })
	mayWait := !first && !s.urgent && !s.unfinished && s.checked == s.index.losses
	if news && mayWait && !s.mustReplace() {
		return false, nil
	}
	s.exported.Store(uint64(stamp))
	if s.hasLostChanges(root.Members[0].Seen) {
		return false, errNotRecovered
	}
	// Upload the contents. If newer changes must go first, the next write continues the upload.
	c := &change{paths: changed, lists: s.listsAhead}
	s.listsAhead = make(map[merkle.Hash]merkle.BlockList)
	lacking, finished, err := s.supply(ctx, c, retry || s.unfinished)
	if err == nil && news {
		err = s.disclose(ctx)
	}
	if err == errNewerFirst {
		s.listsAhead, s.unfinished = c.lists, true
		return false, err
	}
	if err != nil {
		s.restartBulk(ctx)
		return s.writeFailed(ctx, err, c.lists)
	}
	// Prepare the head. For the files that are not uploaded, it has the last stored versions (earlier), and says which
	// are ignored here (withheld).
	h, earlier := s.nextHead(root), s.nextStandIns(changed, s.withoutIgnored(lacking), finished)
	withheld := s.nextWithheld(lacking)
	news = news || !earlier.equal(own.standIns) || !maps.Equal(withheld, own.withheld)
	c.packs = s.changedPacks()
	news = news || len(c.packs) > 0 || len(c.lists) > 0
	// Store the head if it says anything new, or if the last one is unusable.
	if wrote = news || differs(h, own.head) || s.hasNewFinal() || s.historyIsOutdated() || s.mustReplace(); wrote {
		if err := s.commit(ctx, h, c, earlier, withheld); err != nil {
			if now := s.own(); now == nil || now.head == h { // the head is stored, and s.lacking may be outdated
				s.checked = -1
			}
			s.restartBulk(ctx)
			return s.writeFailed(ctx, err, c.lists)
		}
	}
	return wrote, s.noteStored(root.State, lacking, finished)
}

// noteStored records that the store has the replica's tree with the given root, except for the contents of the files in
// lacking.
func (s *Store) noteStored(root merkle.Hash, lacking []string, finished bool) error {
	due := s.withoutIgnored(lacking)
	if len(s.due) == 0 || !slices.Contains(due, s.due[0]) {
		s.dueSince = time.Now()
	}
	s.lacking, s.due, s.unfinished, s.checked = lacking, due, !finished, s.index.losses
	s.showPending(due)
	s.update(func(status *Status) { status.Root, status.Uploaded = root, len(due) == 0 })
	return s.local.noteIncomplete(len(due) > 0)
}

// withoutIgnored returns the paths that may be uploaded. A file is in the tree although it is ignored if this machine
// has found it before the rule arrived.
func (s *Store) withoutIgnored(paths []string) []string {
	return slices.DeleteFunc(slices.Clone(paths), s.withholds)
}

// notUploaded describes, for the user, the files whose contents should be in the store and could not be uploaded.
func (s *Store) notUploaded() Problem {
	return Problem{
		"cannot upload " + someFiles(len(s.due), s.due[0]) + " because the synced content is changing, held, " +
			"not selected or deleted here",
		"wait, or use the store on a machine that has the content; if none has, run: resonate lost accept -force PATH",
	}
}

// If the replica's tree cannot be exported, export tries up to exportTries times, with exportPause in between.
const (
	exportTries = 20
	exportPause = 250 * time.Millisecond
)

// export updates s.mirror, the copy of the replica's tree. It returns the root, and the paths at which the copy differs
// from this machine's head.
func (s *Store) export(ctx context.Context) (root *syncproto.Root, changed []string, err error) {
	for try := 1; ; try++ {
		root, _, err = s.o.Replica.Export(ctx, &s.mirror)
		if !errors.Is(err, replica.ErrNotExportable) || try == exportTries || timers.Sleep(ctx, exportPause) != nil {
			return root, slices.Collect(s.own().tree.Differences(&s.mirror)), err
		}
	}
}

// supply uploads the contents that the replica's tree needs and the store lacks, and adds to c the block lists that
// this machine's segments lack. It returns the files that are still not in the store, and whether it has tried all.
func (s *Store) supply(ctx context.Context, c *change, retry bool) (lacking []string, finished bool, err error) {
	paths, known := c.paths, s.lacking
	if s.checked != s.index.losses {
		paths, known = slices.Collect(s.mirror.Paths()), nil
	} else if len(known) > 0 {
		fresh := make(map[string]bool, len(paths))
		for _, path := range paths {
			fresh[path] = true
		}
		known = slices.DeleteFunc(slices.Clone(known), func(path string) bool { return fresh[path] })
	}
	if retry {
		paths, known = slices.Concat(paths, known), nil
	}
	lacking, finished = s.notOffered(paths, c.lists), true
	if due := s.withoutIgnored(lacking); len(due) > 0 {
		if finished, err = s.upload(ctx, due, c.lists); err != nil {
			return nil, false, err
		}
	}
	lacking = s.notOffered(append(lacking, known...), c.lists)
	maps.DeleteFunc(c.lists, func(content merkle.Hash, _ merkle.BlockList) bool { return s.own().lists[content] != nil })
	return lacking, finished, nil
}

// notOffered returns the paths whose contents have a block that is in no usable pack. lists has the block lists that
// were just read. notOffered adds the lists that it finds in the store, so that this machine's head has its own copies.
func (s *Store) notOffered(paths []string, lists map[merkle.Hash]merkle.BlockList) (lacking []string) {
	for _, path := range paths {
		e := s.mirror.Get(path)
		if !hasContent(e) || s.index.offers(e.Content) {
			continue
		}
		if list := s.list(e.Content); len(list) > 1 {
			lists[e.Content] = list
		}
		if list := lists[e.Content]; list == nil || slices.ContainsFunc(list, func(b merkle.Block) bool { return !s.index.offers(keyOf(b)) }) {
			lacking = append(lacking, path)
		}
	}
	return lacking
}

// emptyHead returns a head that says only that this machine is a member.
func (s *Store) emptyHead() *format.Head {
	return &format.Head{
		Name: format.HeadName(s.self, 0), Folder: s.o.Keys.Folder, Time: time.Now(), Known: []syncproto.Known{{Node: s.self}},
		KeepsHistory: true,
	}
}

// introduce writes a machine's first head, before it reads anything. From then on the others keep their tombstones for
// it, however long its first download takes.
func (s *Store) introduce(ctx context.Context) error { return s.putHead(ctx, s.emptyHead()) }

// nextHead returns the head for a snapshot of the replica's tree, without the segments that store its entries.
func (s *Store) nextHead(root *syncproto.Root) *format.Head {
	h := s.emptyHead()
	h.Root, h.Known, h.Horizon, h.Members = s.mirror.Root().State, root.Members, root.Horizon, s.o.Replica.Members().Encode()
	for _, n := range slices.SortedFunc(maps.Keys(s.damaged), compareNames) {
		if replaced := n.Node == s.self && n.Kind != format.KindPack; !replaced && len(h.Damaged) < format.MaxDamaged {
			h.Damaged = append(h.Damaged, n)
		}
	}
	return h
}

// differs reports whether h tells other machines anything that old does not, apart from its tree. A change in what its
// writer knows about the other members is ignored, or two idle machines would answer each other's heads forever.
func differs(h, old *format.Head) bool {
	return !seen(h).Equal(seen(old)) || !knownOf(h).Equal(knownOf(old)) ||
		!bytes.Equal(h.Members, old.Members) || !slices.Equal(h.Damaged, old.Damaged) || old.Last
}

// mustReplace reports whether other machines cannot read this machine's head.
func (s *Store) mustReplace() bool {
	name := s.own().head.Name
	return s.newest[s.self] != name || s.broken[s.self] != nil || s.suspects()[name] || s.hasDamagedSegment()
}

func (s *Store) hasDamagedSegment() bool {
	suspects := s.suspects()
	return slices.ContainsFunc(s.own().head.AllSegments(), func(ref format.SegmentRef) bool { return suspects[format.SegmentName(s.self, ref.ID)] })
}

// commit stores the segments with the entries that have changed, and then the head h, which makes them visible to other
// machines.
func (s *Store) commit(ctx context.Context, h *format.Head, c *change, earlier standIns, withheld map[string]bool) (err error) {
	if err := s.findKey(ctx); err != nil {
		return err
	}
	if h.Segments, err = s.putSegments(ctx, c); err != nil {
		return err
	}
	if h.StandIns, err = s.putStandIns(ctx, earlier); err != nil {
		return err
	}
	if h.Withheld, err = s.putWithheld(ctx, withheld); err != nil {
		return err
	}
	return s.putHead(ctx, h)
}

// putHead stores a head under the next number, and then deletes the heads and segments that it replaces. Numbers follow
// the clock, so that they still grow after both this machine and the store have gone back to a backup.
func (s *Store) putHead(ctx context.Context, h *format.Head) error {
	if err := s.findKey(ctx); err != nil {
		return err
	}
	number := max(s.local.Numbers[s.self.String()]+1, uint64(max(time.Now().Unix(), 0)))
	h.Name, h.Final = format.HeadName(s.self, number), s.finalHeads()
	if h.Last || h.Members == nil {
		h.Members = s.o.Replica.Members().Encode()
	}
	sealed, err := s.o.Keys.SealHead(h, s.o.Replica.Identity().Private())
	if err != nil {
		return err
	}
	// The number is saved before the upload. If the head arrived but the answer was lost, the next listing would
	// otherwise show an unknown head under this node's ID, which would be taken for that of a copied node.
	s.local.Numbers[s.self.String()] = number
	if err := s.local.save(); err != nil {
		return err
	}
	if err := s.o.Backend.Put(ctx, h.Name.String(), sealed); err != nil {
		return err
	}
	s.local.cache(statefile.StoreHead, sealed)
	old := s.own()
	obsolete := s.replacedBy(h)
	delete(s.views, s.self)
	v, err := s.reader().view(ctx, h, old)
	if err != nil { // the next round reads the head from the store
		s.started = false
		return err
	}
	s.views[s.self] = v
	for id := range s.local.loose {
		if v.packs[id] != nil && !s.withdrawn[id] {
			s.local.dropLoose(id)
		}
	}
	s.update(func(status *Status) { status.Written = h.Time })
	for _, n := range obsolete {
		err = cmp.Or(err, s.o.Backend.Delete(ctx, n.String()))
	}
	return err
}

// replacedBy returns the objects that h, this machine's new snapshot, makes obsolete: its other heads, and the segments
// (lists of entries) that the last head uses and h does not.
func (s *Store) replacedBy(h *format.Head) []format.Name {
	names := slices.DeleteFunc(slices.Clone(s.listed), func(n format.Name) bool { return n.Node != s.self || n == h.Name })
	if own, kept := s.own(), h.AllSegments(); own != nil {
		for _, ref := range own.head.AllSegments() {
			if !slices.Contains(kept, ref) {
				names = append(names, format.SegmentName(s.self, ref.ID))
			}
		}
	}
	return names
}
