package session

import (
	"maps"
	"slices"

	"resonate/syncproto"
)

// This file sends notices, by which a peer's mount shows this machine's changes in their order.
//
// A program may take a file named "done" as the sign that the files written before it are there. But a small file is
// read, and forwarded, sooner than a large one, and it must not wait. So before a node announces anything, it sends a
// notice for each change that it has yet to announce (openNotices). The peer's mount shows these paths at once, and
// makes a program that opens one wait (package expected). When the change has been announced, or will not be soon, a
// notice with only the path closes the first one (closeNotices).
//
// A node asks for notices only if it has a mount, or if another peer has asked it for notices. So a cluster without a
// mount sends none.

// fewQueued is how many announcements always fit in one message, which the peer handles in one step.
const fewQueued = announceSize/syncproto.MaxInline - 1

// noticeState tracks the notices that a peer has been sent, and those that it still needs.
type noticeState struct {
	wantsNotices bool
	askedNotices bool     // this node has asked the peer for notices
	asksFollow   bool     // the peer is in the middle of its requests, and is sent nothing until their end
	noticesDue   bool     // something was queued since the last notices
	unnoticed    []string // the queued paths that have no notice

	// noticed has the notices of changes that the peer still expects. Each is ended when this node has no work left at
	// its path.
	noticed map[string]syncproto.Notice
	// noticedQueue has the queued paths for which the peer has a notice. Those notices are not ended while the paths
	// are queued.
	noticedQueue map[string]bool
}

// WantNotices makes this node ask all its peers, now and later, for advance notice of the changes that they have yet to
// announce.
func (s *Manager) WantNotices() {
	s.mounted = true
	s.askForNotices()
}

// WantsNotices reports whether the peer has asked for advance notice of changes. One with a mount has.
func (p *Peer) WantsNotices() bool { return p.wantsNotices }

// SendsNotices reports whether a peer has asked for notices, which tell a mount of changes that are not announced yet.
// Any goroutine may call it.
func (s *Manager) SendsNotices() bool { return s.notifies.Load() }

// UsesNotices reports whether this node has a mount, or passes notices on to a peer that has one.
func (s *Manager) UsesNotices() bool { return s.mounted || s.SendsNotices() }

// wantsNoticesBesides reports whether a peer other than p has asked for notices. p may be nil.
func (s *Manager) wantsNoticesBesides(p *Peer) bool {
	for _, other := range s.peers {
		if other != p && other.wantsNotices {
			return true
		}
	}
	return false
}

// askForNotices asks the peers for the notices that this node shows or passes on.
func (s *Manager) askForNotices() {
	for _, p := range s.peers {
		if !p.askedNotices && !s.o.SendOnly && !s.o.Witness && (s.mounted || s.wantsNoticesBesides(p)) {
			p.askedNotices = true
			p.transmit(&syncproto.Notices{Wanted: true})
		}
	}
}

// startNotices handles a peer's request for notices.
func (s *Manager) startNotices(p *Peer) {
	if !p.wantsNotices && !p.SendOnly {
		p.wantsNotices, p.noticed, p.noticedQueue = true, make(map[string]syncproto.Notice), make(map[string]bool)
		s.noteReceivers()
		s.askForNotices()
	}
}

// noteQueued records that path was queued, so that notices are sent before the next announcement. path is "" for an
// item that is not a path.
func (n *noticeState) noteQueued(path string) {
	if n.noticesDue = n.wantsNotices; n.noticesDue && path != "" && len(n.unnoticed) < syncproto.MaxOpenNotices {
		n.unnoticed = append(n.unnoticed, path)
	}
}

// noteDequeued records that path has left the peer's queue of announcements. closeNotices can then tell the peer that
// the change, of which it had advance notice, is no longer pending.
func (n *noticeState) noteDequeued(path string) {
	if n.noticedQueue[path] {
		delete(n.noticedQueue, path)
		n.noticed[path] = syncproto.Notice{}
	}
}

// admitsNotice reports whether n can be sent: it replaces a notice, or the peer has room for another.
func (p *Peer) admitsNotice(n *syncproto.Notice) bool {
	_, has := p.noticed[n.Path]
	return n.Fits() && (has || p.noticedQueue[n.Path] || len(p.noticed)+len(p.noticedQueue) < syncproto.MaxOpenNotices)
}

// openNotices sends the notices that must precede the queued items: one for each change that this node is still working
// on, and one for each queued path unless all arrive in one message.
func (s *Manager) openNotices(p *Peer) {
	var list []syncproto.Notice
	work := slices.Collect(s.work.Unannounced(p))
	// The mount shows a change as soon as it has its notice. Unfinished work may be later than the queued changes, so
	// these then need notices too.
	if len(work) > 0 || !p.queueFitsOneMessage() {
		list = s.noticesOfQueue(p)
	}
	for _, n := range work {
		sent := p.noticed[n.Path]
		if n.Change.Stamp == 0 { // the change is not published yet, so its stamp is predicted
			if n.Change = sent.Change; n != sent || n.Change.Node != s.self || n.In(s.tree.Get(n.Path)) {
				n.Change.Node, n.Change.Stamp = s.self, s.catalog.Stamps.Last()+1
			}
		}
		if n != sent && p.admitsNotice(&n) {
			delete(p.noticedQueue, n.Path)
			p.noticed[n.Path], list = n, append(list, n)
		}
	}
	p.noticesDue = false
	s.sendNotices(p, list)
}

// queueFitsOneMessage reports whether the whole queue will reach the peer in one message. Otherwise the peer sees the
// changes in the order of the queue, and changes that were found together are queued by path, not by time.
func (p *Peer) queueFitsOneMessage() bool {
	return len(p.out) <= fewQueued && !slices.ContainsFunc(p.out[1:], outgoing.isMessage) && len(p.withFiles) == 0
}

// noticesOfQueue returns notices for the queued paths that have none.
func (s *Manager) noticesOfQueue(p *Peer) (list []syncproto.Notice) {
	for _, path := range p.unnoticed {
		_, queued := p.queued[path]
		e := s.tree.Get(path)
		if !queued || e == nil || s.work.Withholds(path, e) {
			continue
		}
		if n := syncproto.NoticeOf(path, e); p.admitsNotice(&n) {
			delete(p.noticed, path)
			p.noticedQueue[path], list = true, append(list, n)
		}
	}
	p.unnoticed = nil
	return list
}

// closeNotices ends the notices of the changes that are announced by now, or will not be announced soon.
func (s *Manager) closeNotices(p *Peer) {
	if len(p.out) == 0 {
		p.unnoticed = nil
		for path := range p.noticedQueue {
			p.noteDequeued(path)
		}
	}
	if len(p.noticed) == 0 || p.loading >= maxLoading {
		return
	}
	finished := maps.Clone(p.noticed)
	for n := range s.work.Unannounced(p) {
		delete(finished, n.Path)
	}
	var list []syncproto.Notice
	for _, path := range slices.Sorted(maps.Keys(finished)) {
		delete(p.noticed, path)
		if _, queued := p.queued[path]; queued {
			p.noticedQueue[path] = true
		} else {
			list = append(list, syncproto.Notice{Path: path})
		}
	}
	s.sendNotices(p, list)
}

// sendNotices sends notices to p, behind any announcements whose small files a worker is still reading.
func (s *Manager) sendNotices(p *Peer, list []syncproto.Notice) {
	switch {
	case len(list) == 0:
	case p.loading > 0:
		p.loading++
		p.loads <- load{notices: list}
	default:
		p.transmitNotices(list)
	}
}

func (p *Peer) transmitNotices(list []syncproto.Notice) {
	for len(list) > 0 {
		n := min(len(list), syncproto.MaxNotices)
		p.transmit(&syncproto.Notices{List: list[:n], More: n < len(list)})
		list = list[n:]
	}
}
