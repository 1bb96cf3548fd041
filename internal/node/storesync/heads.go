package storesync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"resonate/internal/folder/statefile"
	"resonate/internal/network/members"
	"resonate/internal/store/backend"
	"resonate/internal/store/format"
	"resonate/merkle"
)

// This file is the first step of a round (doc.go). It lists the heads, reads the new ones, and sorts each writer's
// newest head into one of four maps: views if it is accepted, broken if it cannot be read, strangers if its signer is
// no member, and formers if its writer was removed (removedwriters.go).

// heads is what a Store knows of the heads in the store, the signed snapshots of each machine's tree.
type heads struct {
	present  bool                          // the store's key was found, and nothing has failed since
	keyFound bool                          // the store's key was found since the heads were last listed
	started  bool                          // checkOwn has looked for this machine's head from the last run
	cloned   bool                          // another process writes under this node's ID
	listed   []format.Name                 // all heads
	newest   map[merkle.NodeID]format.Name // of each writer
	departed []merkle.NodeID               // the writers that have left a notice that they use another address

	views     map[merkle.NodeID]*view          // the accepted heads; this machine's stays if the store loses it
	broken    map[merkle.NodeID]*brokenHead    // the newest heads that cannot be read
	strangers map[merkle.NodeID]*format.Head   // the newest heads whose signers are not members
	formers   map[merkle.NodeID]*removedWriter // the newest heads of removed writers

	failed  map[format.Name]error // the packs that this machine has found missing or damaged
	damaged map[format.Name]bool  // the objects that this machine reports as damaged in its head
}

// A brokenHead is a machine's snapshot that cannot be read, because of its head or of a segment with its entries.
type brokenHead struct {
	name  format.Name
	head  *format.Head // nil if the head object itself is unreadable
	cause *unreadable
}

func newHeads() heads {
	return heads{
		views: make(map[merkle.NodeID]*view), broken: make(map[merkle.NodeID]*brokenHead),
		strangers: make(map[merkle.NodeID]*format.Head), formers: make(map[merkle.NodeID]*removedWriter),
		failed: make(map[format.Name]error), damaged: make(map[format.Name]bool),
	}
}

// own returns this machine's decoded snapshot, or nil.
func (s *Store) own() *view { return s.views[s.self] }

// allViews returns the decoded snapshots of the members, and of the machines that were removed from the folder.
func (s *Store) allViews() []*view { return slices.AppendSeq(s.formerViews(), maps.Values(s.views)) }

// signed returns the heads of members, including those whose segments cannot be read.
func (s *Store) signed() (list []*format.Head) {
	for _, v := range s.views {
		list = append(list, v.head)
	}
	for _, b := range s.broken {
		if b.head != nil {
			list = append(list, b.head)
		}
	}
	return list
}

// findKey checks that the key object of this store is at the address, unless that was checked since the last listing.
// Each write calls it first, so that nothing is written to an unmounted disk or into another store.
func (s *Store) findKey(ctx context.Context) (err error) {
	if !s.keyFound {
		err = s.o.Keys.Present(ctx, s.o.Backend)
	}
	s.keyFound = err == nil
	return err
}

// listHeads returns the names of all heads, and the newest of each writer.
func listHeads(ctx context.Context, b backend.Backend) (all []format.Name, newest map[merkle.NodeID]format.Name, _ error) {
	objects, err := b.List(ctx, format.HeadsDir)
	all, newest = headsAmong(objects)
	return all, newest, err
}

// headsAmong returns the names of the heads among objects, and the newest of each writer.
func headsAmong(objects []backend.Object) (all []format.Name, newest map[merkle.NodeID]format.Name) {
	newest = make(map[merkle.NodeID]format.Name)
	for _, o := range objects {
		if n, ok := format.ParseName(o.Name); ok && n.Kind == format.KindHead {
			if all = append(all, n); n.Number > newest[n.Node].Number {
				newest[n.Node] = n
			}
		}
	}
	return all, newest
}

// listTries is how often the heads are listed before an object counts as missing. Its writer may just be replacing it.
const listTries = 3

// errReplaced reports that an object is missing, perhaps because its writer has a newer head.
var errReplaced = errors.New("a head has been replaced")

// refresh lists the heads, and reads those that are new.
func (s *Store) refresh(ctx context.Context) (err error) {
	defer s.reindex()
	numbers, before := maps.Clone(s.local.Numbers), s.newest
	err = errReplaced
	for try := 1; errors.Is(err, errReplaced); try++ {
		err = s.readHeads(ctx, try == listTries)
	}
	if err == nil && s.isNewcomer() {
		s.inheritRetired()
	}
	if err == nil {
		err = s.readFormers(ctx)
	}
	if ctx.Err() == nil && s.settleRemovals(err == nil) {
		err = cmp.Or(err, s.local.save())
	}
	if err != nil {
		return err
	}
	s.update(func(status *Status) { status.Listed = time.Now() })
	if err := s.checkOwn(ctx); err != nil {
		return err
	}
	if !maps.Equal(before, s.newest) {
		s.prune()
	}
	if maps.Equal(numbers, s.local.Numbers) {
		return nil
	}
	return s.local.save()
}

// readHeads makes one attempt to list the heads and read the new ones. Unless last is set, it returns errReplaced for a
// missing head or segment, so that the caller tries again.
func (s *Store) readHeads(ctx context.Context, last bool) (err error) {
	objects, err := s.o.Backend.List(ctx, format.HeadsDir)
	if err != nil {
		return err
	}
	listed, newest := headsAmong(objects)
	vanished := slices.ContainsFunc(merkle.SortedNodes(s.views), func(n merkle.NodeID) bool { return newest[n].Number == 0 })
	if s.keyFound = false; !s.present || vanished {
		if err := s.findKey(ctx); err != nil {
			return err
		}
		s.present = true
	}
	if vanished && !last {
		return errReplaced
	}
	s.listed, s.newest = listed, newest
	s.readNotices(ctx, objects)
	maps.DeleteFunc(s.broken, func(n merkle.NodeID, b *brokenHead) bool { return b.name != newest[n] })
	maps.DeleteFunc(s.strangers, func(n merkle.NodeID, h *format.Head) bool { return h.Name != newest[n] })
	maps.DeleteFunc(s.views, func(n merkle.NodeID, _ *view) bool { return n != s.self && newest[n].Number == 0 })
	for _, node := range merkle.SortedNodes(newest) {
		if !s.isNew(newest[node]) {
			continue
		}
		h, err := s.reader().head(ctx, newest[node])
		switch {
		case err != nil:
			if err := s.noteBroken(newest[node], nil, err, last); err != nil {
				return err
			}
		case node == s.self && s.started:
			s.cloned = true
		default:
			s.strangers[node] = h
		}
	}
	return s.admitAll(ctx, last)
}

// isNew reports whether the head with that name has not been read yet, and belongs to no removed writer.
func (s *Store) isNew(n format.Name) bool {
	if n.Node == s.self && s.started && n.Number <= s.local.Numbers[n.Node.String()] {
		return false // this machine has written it
	}
	return !s.views[n.Node].names(n) && s.broken[n.Node] == nil && s.strangers[n.Node] == nil && !s.isRemoved(n.Node)
}

// noteBroken records that a head is unreadable because of err. If the failure may be temporary, it records nothing and
// returns an error. last says that this is the last try of refresh.
func (s *Store) noteBroken(name format.Name, h *format.Head, err error, last bool) error {
	u, ok := errors.AsType[*unreadable](err)
	switch {
	case !ok:
		return err
	case errors.Is(err, backend.ErrMissing) && !last:
		return errReplaced
	}
	s.broken[name.Node], s.damaged[u.name] = &brokenHead{name, h, u}, true
	if name.Node != s.self {
		delete(s.views, name.Node)
	}
	return nil
}

// admitAll reads the segments of the heads whose signers are members. One head may admit the signer of another.
func (s *Store) admitAll(ctx context.Context, last bool) error {
	var admitted []*format.Head
	for before := -1; before < len(admitted); {
		before = len(admitted)
		for _, node := range merkle.SortedNodes(s.strangers) {
			if h := s.strangers[node]; s.admits(h) {
				if err := s.mergeMembers(ctx, h); err != nil {
					return err
				}
				admitted = append(admitted, h)
				delete(s.strangers, node)
			}
		}
	}
	maps.DeleteFunc(s.strangers, func(n merkle.NodeID, _ *format.Head) bool { return s.isRemoved(n) })
	maps.DeleteFunc(s.views, func(n merkle.NodeID, _ *view) bool { return s.isRemoved(n) })
	for _, h := range admitted {
		node := h.Name.Node
		s.local.Numbers[node.String()] = max(s.local.Numbers[node.String()], h.Name.Number)
		if s.isRemoved(node) {
			continue
		}
		old := s.views[node]
		delete(s.views, node)
		if v, err := s.reader().view(ctx, h, old); err == nil {
			s.views[node] = v
		} else if err := s.noteBroken(h.Name, h, err, last); err != nil {
			return err
		}
	}
	return nil
}

// admits reports whether the signer of a head is a member. The proof of that may be among the membership statements in
// the head itself, so admits merges them into a copy of the set of members.
func (s *Store) admits(h *format.Head) bool {
	set := s.o.Replica.Members()
	if set.Is(h.Writer) || h.Name.Node == s.self {
		return true
	}
	trial := members.New(s.o.Replica.Identity().Private())
	if mergeEncoded(trial, set.Encode()) != nil || mergeEncoded(trial, h.Members) != nil {
		return false
	}
	return trial.Is(h.Writer) || trial.Forgotten(h.Writer.ID()) // it may have joined and left since the last listing
}

func (s *Store) mergeMembers(ctx context.Context, h *format.Head) error {
	return s.o.Replica.ChangeMembers(ctx, func(set *members.Set) error {
		if err := mergeEncoded(set, h.Members); err != nil {
			s.o.Log.Warn("cannot accept all membership changes from the store", "head", h.Name.String(), "cause", err)
		}
		return nil
	})
}

func mergeEncoded(set *members.Set, encoded []byte) error {
	statements, err := members.Decode(encoded)
	if err == nil {
		_, err = set.Merge(statements)
	}
	return err
}

// checkOwn checks that the store still has this machine's last head. If not, it lists all objects to find out what else
// is lost. It also does so after a start if this machine has uploaded packs that its head does not list, because they
// may no longer exist.
func (s *Store) checkOwn(ctx context.Context) error {
	if !s.started {
		if err := s.recall(ctx); err != nil {
			return err
		}
	}
	own := s.own()
	lost := own != nil && s.newest[s.self].Number < own.head.Name.Number && !s.cloned
	if lost {
		s.o.Log.Warn("the store has lost this machine's latest state, or went back to an earlier one: uploading what is missing")
		s.update(func(status *Status) { status.Root, status.Uploaded = merkle.Hash{}, false })
	}
	if lost || !s.started && len(s.local.loose) > 0 {
		if _, err := s.survey(ctx); err != nil {
			return err
		}
	}
	s.started = true
	return nil
}

// recall loads this machine's last head from the local cache, if the store has none that is as new. It also restores
// the list of damaged objects from that head.
func (s *Store) recall(ctx context.Context) error {
	name := format.HeadName(s.self, s.local.Numbers[s.self.String()])
	if own := s.own(); own == nil || own.head.Name.Number < name.Number {
		sealed, _ := statefile.StoreHead.Read(s.local.dir)
		if h, err := s.o.Keys.OpenHead(name, sealed); err == nil {
			v, err := s.reader().view(ctx, h, nil)
			if _, lost := errors.AsType[*unreadable](err); err == nil {
				s.views[s.self] = v
			} else if !lost {
				return err
			}
		}
	}
	if own := s.own(); own != nil {
		for _, n := range own.head.Damaged {
			s.damaged[n] = true
		}
	}
	return nil
}

// prune forgets the read failures, and removes the cached segments, of the objects that no head lists any more.
func (s *Store) prune() {
	views := s.allViews()
	isGone := func(n format.Name) bool {
		return s.local.loose[n.ID] == nil && !slices.ContainsFunc(views, func(v *view) bool { return v.names(n) })
	}
	maps.DeleteFunc(s.failed, func(n format.Name, _ error) bool { return isGone(n) })
	maps.DeleteFunc(s.damaged, func(n format.Name, _ bool) bool {
		b := s.broken[n.Node]
		return isGone(n) && (b == nil || b.cause.name != n)
	})
	used := make(map[format.ID]bool)
	for _, v := range views {
		for _, ref := range v.head.AllSegments() {
			used[ref.ID] = true
		}
	}
	s.local.pruneSegments(used)
}

// older returns the writers whose heads are missing, or older than one that this machine has read.
func (s *Store) older() (nodes []merkle.NodeID) {
	for _, id := range slices.Sorted(maps.Keys(s.local.Numbers)) {
		node, err := merkle.ParseNodeID(id)
		if err == nil && node != s.self && !s.isRemoved(node) && s.newest[node].Number < s.local.Numbers[id] {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// nameOf returns a writer's name for the user.
func (s *Store) nameOf(node merkle.NodeID) string {
	if m, _ := s.o.Replica.Members().Member(members.ID(node)); m.Name != "" {
		return fmt.Sprintf("%s (%s)", m.Label, node.Short())
	}
	return node.Short()
}
