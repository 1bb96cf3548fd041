package storesync

import (
	"context"
	"maps"
	"slices"
	"time"

	"resonate/internal/folder/statefile"
	"resonate/internal/store/storehistory"
	"resonate/merkle"
)

// A machine that finds the store full (storefull.go) cannot always delete earlier versions at once. A version may share
// its pack with current files, or be in another machine's pack. This file then marks its blocks as evicted, and the
// next collection of the pack's writer frees them.

// askForRoom drops about need bytes of earlier versions from a full store, by marking their blocks for the next garbage
// collection. kept has the blocks that must stay. If marked blocks are in other machines' packs, it writes a head that
// tells them how large the history may be. It sends that limit instead of need, because the limit stays valid after a
// machine has acted on it.
func (s *Store) askForRoom(ctx context.Context, kept map[merkle.Hash]bool, need int64) error {
	choice := storehistory.NewChoice(s.earlierVersions(), time.Time{}, isAmong(kept))
	_, size := choice.Size()
	h := new(*s.own().head)
	h.HistoryRoom = max(size-need, 1)
	_, others, err := s.evict(choice, kept, h.HistoryRoom)
	if err != nil || !others || h.HistoryRoom == s.own().head.HistoryRoom {
		return err
	}
	if err := s.putHead(ctx, h); err != nil {
		return err
	}
	return s.refresh(ctx)
}

// giveRoom collects garbage if another machine's new head asks for a smaller history because the store is full, and
// this machine's packs have blocks that can go. The request covers only the versions from before that head, since its
// writer may never return to cancel it.
func (s *Store) giveRoom(ctx context.Context) error {
	for _, node := range merkle.SortedNodes(s.views) {
		h := s.views[node].head
		if node == s.self || h.HistoryRoom <= 0 || slices.Contains(s.history.answered, h.Name) {
			continue
		}
		kept, _ := s.needed()
		versions := slices.DeleteFunc(s.earlierVersions(), func(v storehistory.Version) bool { return v.Until.Unix() > int64(h.Name.Number) })
		mine, _, err := s.evict(storehistory.NewChoice(versions, time.Time{}, isAmong(kept)), kept, h.HistoryRoom)
		if s.history.answered = append(s.history.answered, h.Name); err != nil {
			return err
		}
		if mine {
			s.o.Log.Warn("the store is full: dropping earlier versions from its history", "for", s.nameOf(node))
			return s.maintain(ctx, s.collect)
		}
	}
	return nil
}

// evict limits the earlier versions in choice to room bytes. It reports whether any of the blocks that this frees are
// in this machine's packs, and in those of others. In the first case it saves their keys for the next garbage
// collection.
func (s *Store) evict(choice *storehistory.Choice, kept map[merkle.Hash]bool, room int64) (mine, others bool, err error) {
	keys := keysOf(choice.Limit(room, time.Now()), kept)
	left, own := keysOf(choice.Kept, kept), s.offered()
	maps.DeleteFunc(keys, func(key merkle.Hash, _ bool) bool { return left[key] || !s.index.has(key) })
	var data []byte
	for key := range keys {
		isMine := own[s.index.places[key].pack.name.ID] != nil
		data, mine, others = append(data, key[:]...), mine || isMine, others || !isMine
	}
	if mine {
		err = statefile.Evicted.Write(s.local.dir, data)
	}
	return mine, others, err
}

// evicted returns the saved keys of the blocks that are to be dropped from a full store. If their file is lost, the
// earlier versions only stay longer.
func (l *local) evicted() map[merkle.Hash]bool {
	keys := make(map[merkle.Hash]bool)
	for data, _ := statefile.Evicted.Read(l.dir); len(data) >= merkle.HashSize; data = data[merkle.HashSize:] {
		keys[merkle.Hash(data)] = true
	}
	return keys
}

func (l *local) forgetEvicted() { _ = statefile.Evicted.Remove(l.dir) }
