package storesync

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"

	"resonate/internal/network/members"
	"resonate/internal/store/format"
	"resonate/merkle"
)

// This file decides which uploads of a removed machine are accepted. It may have uploaded work that nobody has fetched,
// which must not be lost. But it can also still write heads, with any date.
//
// So its head is played only if it is final: a member has found it right after removing the machine, or at a resume,
// and it is dated before the removal. Members list the hashes of the final heads in their own heads. Blocks are read
// from any head of a removed writer, because they are verified by their hashes. They count as offered only once the
// writer is retired: see retired.go.
//
// Names with "former" refer to removed writers.

// A removedWriter is the newest head of a removed writer.
type removedWriter struct {
	name  format.Name
	hash  merkle.Hash // of the stored object
	view  *view       // nil if the head or a segment is damaged
	early bool        // the head is dated before the removal of its writer

	// Each round needs the records and the files of this head that the members lack. The following fields cache the
	// last results, so that a round checks only those again.
	unrecorded   []format.Earlier
	comparedWith map[*format.Head]bool // the members' view.base values when unrecorded was computed
	unoffered    []string              // the files with a block that was in no usable pack
	losses       int                   // index.losses when unoffered was computed; 0 before that
}

// formerViews returns the decoded snapshots of the machines that were removed from the folder.
func (s *Store) formerViews() (list []*view) {
	for _, node := range merkle.SortedNodes(s.formers) {
		if v := s.formers[node].view; v != nil {
			list = append(list, v)
		}
	}
	return list
}

// readFormers reads the new heads of removed machines. A failure is ignored, and retried at the next listing, because a
// removed machine must not be able to stop the syncing. The error is returned only if the user has run "store resume"
// since the removal: without that machine's head, all blocks in its packs would be uploaded again.
func (s *Store) readFormers(ctx context.Context) error {
	maps.DeleteFunc(s.formers, func(n merkle.NodeID, f *removedWriter) bool { return f.name != s.newest[n] })
	for _, node := range merkle.SortedNodes(s.newest) {
		if !s.isRemoved(node) || s.formers[node] != nil {
			continue
		}
		f := &removedWriter{name: s.newest[node]}
		err := s.readFormer(ctx, f)
		if _, damaged := errors.AsType[*unreadable](err); err == nil || damaged {
			s.formers[node] = f
		} else if s.isRetired(node) {
			return err
		}
	}
	return nil
}

func (s *Store) readFormer(ctx context.Context, f *removedWriter) error {
	sealed, err := s.o.Backend.Get(ctx, f.name.String(), format.MaxObject)
	if err != nil {
		return blame(f.name, err)
	}
	h, err := s.o.Keys.OpenHead(f.name, sealed)
	if err != nil {
		return blame(f.name, err)
	}
	m, _ := s.o.Replica.Members().Member(members.ID(f.name.Node))
	f.hash, f.early = sha256.Sum256(sealed), !h.Time.After(m.ForgottenAt)
	f.view, err = s.reader().view(ctx, h, nil)
	return err
}

// settleRemovals decides which head to accept from each machine that this one has removed. It decides once, at the
// first attempt to list the heads after the removal, because the machine can write more later. If that listing has
// failed, listed is false, and no head is accepted.
func (s *Store) settleRemovals(listed bool) (changed bool) {
	for _, m := range s.o.Replica.Members().List() {
		node := merkle.NodeID(m.ID)
		if _, settled := s.local.Final[node.String()]; settled || !s.isRemoved(node) || m.ForgottenBy != members.ID(s.self) {
			continue
		}
		if s.local.Final[node.String()], changed = nil, true; listed {
			s.makeFinal(node)
		}
	}
	return changed
}

// makeFinal accepts the current head of a removed machine as its last one, if it is dated before the removal.
func (s *Store) makeFinal(node merkle.NodeID) {
	if f := s.formers[node]; f != nil && f.early {
		s.local.Final[node.String()] = f.hash[:]
	}
}

// finalHeads returns the hashes of the removed machines' heads that a member has accepted, and that are still in the
// store.
func (s *Store) finalHeads() (hashes []merkle.Hash) {
	for _, node := range merkle.SortedNodes(s.formers) {
		if f := s.formers[node]; s.isFinal(f) {
			hashes = append(hashes, f.hash)
		}
	}
	return hashes
}

// hasNewFinal reports whether a removed machine's head was accepted, and this machine's head does not list it as
// accepted yet.
func (s *Store) hasNewFinal() bool {
	return slices.ContainsFunc(s.finalHeads(), func(hash merkle.Hash) bool { return !slices.Contains(s.own().head.Final, hash) })
}

func (s *Store) isFinal(f *removedWriter) bool {
	return f.view != nil && (slices.Equal(s.local.Final[f.name.Node.String()], f.hash[:]) ||
		slices.ContainsFunc(s.signed(), func(h *format.Head) bool { return slices.Contains(h.Final, f.hash) }))
}

// playFinal presents the accepted last heads of removed machines to the replica, if they have something new. With retry
// it also presents those that it has presented before.
func (s *Store) playFinal(ctx context.Context, retry bool) error {
	for _, node := range merkle.SortedNodes(s.formers) {
		f := s.formers[node]
		if f.view == nil || s.o.SendOnly {
			continue
		}
		err := s.noteUnfetched(ctx, f.view)
		if err == nil && len(f.view.unfetched) > 0 && s.isFinal(f) && (retry || !f.view.tried) {
			if err = s.playHead(ctx, f.view); err == nil {
				err = s.noteUnfetched(ctx, f.view)
			}
			if v := f.view; err == nil && v.missing > 0 {
				s.o.Log.Warn("a removed machine had not finished its upload", "machine", s.nameOf(node),
					"missing", someFiles(v.missing, v.example), "remedy", "copy that from the machine, if you still have it")
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// noteUnfetched sets v.unfetched to the paths whose versions in v the replica has never had. It skips those that a play
// has left out for lack of content, provided that all heads could be read, because nobody will upload that content.
func (s *Store) noteUnfetched(ctx context.Context, v *view) error {
	root, err := s.exportLatest(ctx)
	if err != nil {
		return err
	}
	if v.unfetched = nil; root.Members[0].Seen.Covers(v.versions) { // however much has changed since
		return nil
	}
	for path := range v.tree.Differences(&s.mirror) {
		if v.tried && v.hidden[path] != nil && len(s.broken) == 0 {
			continue
		}
		if e := v.tree.Get(path); e.Live() && !s.supersedes(path, e) && !root.Members[0].Seen.Covers(e.Version.Vector) {
			v.unfetched = append(v.unfetched, path)
		}
	}
	return nil
}

// isSpent reports whether the head of a removed writer has no version left that could still be accepted. Only then may
// its head, segments and packs be deleted.
func (s *Store) isSpent(node merkle.NodeID) bool {
	f := s.formers[node]
	if f == nil {
		return s.newest[node].Number == 0
	}
	return f.view == nil || !f.early || !s.o.SendOnly && len(f.view.unfetched) == 0
}

// onlyInStore returns the files in a removed machine's snapshot that have a block in no reliable pack, and that are not
// on this machine's disk.
func (s *Store) onlyInStore(f *removedWriter) []string {
	v := f.view
	candidates := slices.Values(f.unoffered)
	if f.losses != s.index.losses {
		candidates = v.tree.Paths()
	}
	f.unoffered, f.losses = nil, s.index.losses
	for path := range candidates {
		e := v.tree.Get(path)
		// If only another machine's head has the block list, its next head may drop that list.
		mayLoseList := v.list(e.Content) == nil && !s.index.offers(e.Content)
		if hasContent(e) && (mayLoseList || !s.all(e, s.index.offers)) {
			f.unoffered = append(f.unoffered, path)
		}
	}
	return s.notOnDisk(v, slices.Values(f.unoffered), func(e *merkle.Entry) bool { return !s.all(e, s.index.offers) })
}

// formerProblems describes the work of removed writers that would be lost with the store.
func (s *Store) formerProblems() (list []Problem) {
	for _, v := range s.formerViews() {
		f, name := s.formers[v.head.Name.Node], s.nameOf(v.head.Name.Node)
		report := func(paths []string, cause, remedy string) {
			if len(paths) > 0 {
				list = append(list, Problem{fmt.Sprintf(cause, someFiles(len(paths), paths[0]), name), remedy})
			}
		}
		switch {
		case !f.early:
			report(v.unfetched, "the changes to %s of %s do not count, because it last wrote after its removal", "copy them from that machine")
		case !s.isFinal(f):
			report(v.unfetched, "nobody has fetched the changes to %s of %s before its removal",
				"revoke its credentials; if nobody else can have used it, run resonate store resume to take them")
		default:
			report(v.unfetched, "the changes to %s of %s are not applied yet", "see resonate status")
			report(s.onlyInStore(f), "the content of %s of %s may be only in the store",
				"sync a machine that selects it and does not ignore it, before you remove the store")
		}
	}
	return list
}
