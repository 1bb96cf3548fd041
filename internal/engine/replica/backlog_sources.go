package replica

import (
	"slices"
	"time"

	"resonate/merkle"
	"resonate/syncproto"
)

// A peer also announces versions whose content it lacks, so that the trees become equal. So this file distinguishes the
// announcers of a version from its suppliers, which can also send the content.
//
// If a fetch finds no source (see receiver.fetched), the version goes through these stages:
//
//   1. It is retried with backoff. Usually the peer has a newer version by now, and is about to announce it.
//   2. All peers are asked whether they have the content (backlog_withheld.go). If those that have it ignore the path,
//      the version enters the tree without its content.
//   3. The content is searched for under other names and in the histories (backlog_search.go).
//   4. After triesToReport failures, the user is told, and may give the version up (backlog_lost.go).
//   5. Once no peer is worth asking again, the retries stop until something changes (backlog_unavailable.go).
//
// Stages 2 and 3 can overlap.

// availability is what is known about the sources of an incoming version's content.
type availability struct {
	// unable has the announcers that have said, or are assumed, to lack the content.
	unable []*peer

	// holders has peers that have not offered the content, but may have it: see backlog_withheld.go.
	holders []*peer
	// withheld is true if no peer serves the content, because the nodes that have it ignore the path.
	withheld bool

	// uploader is the peer that has the only copy and is still sending it to a second machine, or nil.
	uploader *peer
	// opened is true if a program on this lazy node has opened the file, so the content must be downloaded.
	opened bool

	// letsPass is true if no peer supplies the content, and putAhead has queued an earlier version to be applied first.
	letsPass bool
}

// supplyOf returns what p's announcement a says about whether p can send the content. A lazy peer is assumed to lack
// the contents that other nodes have made, unless it says that it has them cached.
func (bl *backlog) supplyOf(p *peer, a *syncproto.Announcement) (s availability) {
	switch e := a.Entry; {
	case e.Kind != merkle.File || e.Size == 0 || a.Supply == syncproto.SupplyCached:
	case a.Supply == syncproto.SupplyUploading:
		s.uploader = p
	case a.Supply == syncproto.SupplyNone, bl.lazy[p.ID] && e.Version.Origin().Node != p.ID:
		s.unable = []*peer{p}
	}
	return s
}

// addAnnouncers adds the peers of again, a repeated announcement of the version. What they now say about the content
// replaces what they said before.
func (in *incoming) addAnnouncers(again *incoming) {
	for _, p := range again.suppliers() {
		if !slices.Contains(in.suppliers(), p) {
			in.want.SupplierAdded()
			in.uploader, in.withheld = nil, false
		}
	}
	in.unable = slices.DeleteFunc(in.unable, func(p *peer) bool { return slices.Contains(again.from, p) })
	in.from, in.unable = append(in.from, again.from...), append(in.unable, again.unable...)
}

// suppliers returns the peers that have announced a version with its content, the newest last. Their sessions may have
// ended. The caller must not change the list.
func (in *incoming) suppliers() []*peer {
	if len(in.unable) == 0 {
		return in.from
	}
	return slices.DeleteFunc(slices.Clone(in.from), func(p *peer) bool { return slices.Contains(in.unable, p) })
}

// hasSupplier reports whether a connected peer has said that it can supply a version.
func (bl *backlog) hasSupplier(in *incoming) bool {
	return slices.ContainsFunc(in.suppliers(), bl.isConnected)
}

// fromAbsent reports whether the version still needs its content, and all its suppliers are disconnected or have
// stopped answering. If it never had a supplier, its announcers count instead, because they may get the content from a
// node that this one cannot reach. in may be nil.
func (bl *backlog) fromAbsent(in *incoming, now time.Time) bool {
	if in == nil || len(in.from) == 0 || in.content.Ready() {
		return false
	}
	peers := in.suppliers()
	if len(peers) == 0 {
		peers = in.from
	}
	return !slices.ContainsFunc(peers, func(p *peer) bool { return bl.isConnected(p) && !p.Silence.Absent(now) })
}

// awaitsUpload reports whether this lazy node keeps the version out of its tree until a second machine has the content.
// If it applied the version at once and the writer then left, programs could read neither version. Urgent versions do
// not wait, as when a lock needs them, and neither do the new files of a first sync. Nor does the version wait if no
// other peer would download it.
func (bl *backlog) awaitsUpload(in *incoming, now time.Time) bool {
	p := in.uploader
	switch {
	case p == nil || !bl.isConnected(p):
		return false
	case in.want.Urgent() && !p.Silence.Absent(now), !p.WasEqual && !bl.tree.Get(in.path).Live():
		return false
	}
	return slices.ContainsFunc(bl.sessions.Downloaders(), func(k *peer) bool { return k != p })
}

// endUploads resumes the versions that waited for p's uploads, after p has reported that these have ended.
func (bl *backlog) endUploads(p *peer) {
	for path, queue := range bl.paths.queues() {
		for _, in := range queue {
			if in.uploader == p {
				in.uploader = nil
				bl.resume(path)
			}
		}
	}
}
