package quorum

import (
	"fmt"

	"github.com/hashicorp/raft"

	"resonate/wire"
)

// A log that is shorter than a peer has seen it counts as an old copy. But a healthy log can get shorter, too: Raft
// drops entries that conflict with the leader's, and stores the leader's in a second step. So the store records its
// last entry before it drops it. An old copy also lacks that record, and is still detected.

// furthestKey names the record in the stable store.
var furthestKey = []byte("FurthestEntry")

// furthest returns the last entry that the log had before it was truncated, or zero if it never was.
func (s *store) furthest() mark {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.end
}

func (s *store) loadFurthest() error {
	b, err := s.wal.Get(furthestKey)
	if err == nil {
		err = format.Decode(b, s.end.fields)
	}
	if err != nil {
		return fmt.Errorf("read the end of the log: %w", err)
	}
	return nil
}

// keepFurthest records the last entry, if it is among those up to an index that are about to be dropped.
func (s *store) keepFurthest(dropped uint64) error {
	index, err := s.wal.LastIndex()
	if err != nil || index == 0 || index > dropped {
		return err
	}
	var last raft.Log
	if err := s.wal.GetLog(index, &last); err != nil {
		return err
	}
	end := s.furthest().join(mark{logTerm: last.Term, index: index})
	if err := s.wal.Set(furthestKey, wire.Append(nil, end.fields)); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.end = end
	return nil
}
