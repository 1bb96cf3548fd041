package replica

import (
	"slices"
	"time"

	"resonate/merkle"
	"resonate/syncproto"
)

// A peer also announces versions whose content it lacks, so that the trees become equal. This file keeps track of the
// peers that can supply an incoming version.

// availability is what the announcers of a version have said about its content.
type availability struct {
	unable []*peer // those that only know of it

	holders  []*peer // further peers that may have the content: see backlog_withheld.go
	withheld bool    // no peer serves it, because those that have it ignore it

	uploader *peer // it has the only copy, and is sending it to a second machine; nil: none is
	opened   bool  // a program has opened the file meanwhile, so it is downloaded

	letsPass bool // nobody supplies it, and it does not overtake the earlier version that is queued ahead of it
}

// supplyOf returns what an announcement of p says.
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

// addAnnouncers adds the peers of another announcement of the same version.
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

// fromAbsent reports whether all suppliers of a version are absent. If it has never had one, its announcers count: they
// may get it from a node that this one is not connected with. in may be nil.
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

// awaitsUpload reports whether a lazy node leaves a version out of its tree until a second machine has the content.
// Else the previous version would be out of reach if the writer left. A lock does not wait for that, nor do the new
// files of a first sync.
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

// endUploads continues with the versions that have waited for the uploads of p.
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
