package report

import (
	"cmp"
	"slices"

	"resonate/internal/control"
	"resonate/merkle"
)

// addStore takes the store out of the peers, where it is while a head is played, and corrects what the store's rounds
// cannot know: the folder may have changed since their last look at it.
func (r *Reporter) addStore(s *control.Status, w Work) {
	s.Peers = slices.DeleteFunc(s.Peers, func(p control.Peer) bool {
		id, err := merkle.ParseNodeID(p.ID)
		return err == nil && r.sessions.IsStore(id)
	})
	st := s.Store
	if st == nil {
		return
	}
	if w.Holding {
		st.Blocked = "changes are held and need approval (see: resonate held)"
	} else if w.Blocked != nil {
		if err := w.BlockedOutbound(); err != nil {
			st.Blocked = err.Error()
		}
	}
	if w.Withheld && len(st.Pending) == 0 {
		st.Pending, _ = cutTo(w.Unpublished(), control.MaxPending)
	}
	st.Uploaded = st.Uploaded && st.Root == s.Roots.State && w.Scanned && !w.Unsent && st.Blocked == ""
	s.Progress = cmp.Or(s.Progress, st.Progress)
}

// levelWith reports whether nothing is left to exchange with a store that works.
func levelWith(st *control.Store) bool {
	return st.Uploaded && st.Read != nil && st.Activity != "reading"
}
