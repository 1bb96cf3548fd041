package replica

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"resonate/internal/engine/subset/partial"
)

// This file downloads the files that programs wait for. A program adds a demand (mountview_demands.go) and blocks. Each
// turn, updateDownloads queues the demanded files, and ends the demands that have succeeded or cannot succeed, so that
// a read fails instead of hanging. lazyfiles.go explains files on demand.

// errElsewhere is what Fetch returns if no node that has the file can be reached.
var errElsewhere = errors.New("its content is only on machines that are unreachable")

// errWithheld is what Fetch returns if the nodes that have the file ignore it.
var errWithheld = errors.New("the machines that have it ignore it")

// peerTimeout is how long a program waits for a peer with the file to connect.
const peerTimeout = 2 * time.Second

// Fetch returns when the synced content of a path is on this disk, or can no longer be fetched.
func (lz *lazyFiles) Fetch(ctx context.Context, path string) error {
	return lz.awaitContent(ctx, path, 0)
}

// awaitContent implements Fetch. ahead is 1 if the caller reads the file during the
// download, and otherwise 0. When the last waiting caller gives up, the download is canceled.
func (lz *lazyFiles) awaitContent(ctx context.Context, path string, ahead int) error {
	var d *demand
	err := lz.loop.Do(ctx, func() {
		if !lz.isNotDownloaded(path) && lz.at(path).demand == nil {
			return
		}
		d = lz.mountView.addDemand(path)
		d.users, d.ahead = d.users+1, d.ahead+ahead
		lz.mountView.ahead.Read(path, time.Now())
	})
	if err != nil || d == nil {
		return err
	}
	select {
	case <-d.over:
		return d.err
	case <-lz.loop.Ended():
		return ErrStopped
	case <-ctx.Done():
		lz.loop.Post(func() {
			if d.users, d.ahead = d.users-1, d.ahead-ahead; d.users == 0 && lz.at(path).demand == d {
				lz.mountView.endDemand(path, context.Canceled)
			}
		})
		return context.Cause(ctx)
	}
}

// updateDownloads starts and ends the downloads that programs wait for.
func (lz *lazyFiles) updateDownloads(now time.Time) {
	lz.mountView.expirePreviousVersions()
	started := false
	for path, p := range lz.paths.with(demanded) {
		d, queue := p.demand, p.incoming
		offline := len(lz.peers) == 0 && len(lz.otherMembers()) > 0
		switch {
		case !lz.isNotDownloaded(path):
			lz.mountView.endDemand(path, nil)
		case lz.rules.Unread(path):
			lz.mountView.endDemand(path, fmt.Errorf("download %s: %w", path, errRulesUnread))
		case len(queue) > 0 && queue[0].own && queue[0].withheld:
			lz.mountView.endDemand(path, fmt.Errorf("download %s: %w", path, errWithheld))
		case d.isOnlyReadAhead():
			// Read-ahead is tried once, and reports nothing.
			if len(queue) == 0 || queue[0].failed() || len(lz.peers) == 0 {
				lz.mountView.endDemand(path, errElsewhere)
			}
		case d.isReadDuringDownload() && lz.hasEditBehindDownload(path, queue):
			lz.mountView.endDemand(path, partial.ErrEdited)
			lz.loop.WakeIn(0)
		case len(queue) > 0 && queue[0].noRoom != nil:
			lz.mountView.endDemand(path, fmt.Errorf("download %s: %w", path, queue[0].noRoom))
		case lz.backlog.staysLost(p.first()) && queue[0].own:
			lz.mountView.endDemand(path, lz.backlog.lostError(queue[0]))
		case offline && now.Sub(d.since) >= peerTimeout, len(queue) > 0 && queue[0].tries > triesToReport:
			holders := lz.holders(path)
			if d.users > 0 {
				lz.log.Warn("a program cannot read a file that is not downloaded: connect a machine that has it", "path", path, "may_have", holders)
			}
			lz.mountView.endDemand(path, fmt.Errorf("%s: %w: %s", path, errElsewhere, holders))
		case offline:
			lz.loop.WakeIn(peerTimeout - now.Sub(d.since))
		case len(queue) > 0 && !queue[0].own && lz.backlog.fromAbsent(queue[0], now):
			lz.backlog.putAhead(lz.backlog.syncedVersion(path))
		case len(queue) == 0:
			lz.backlog.fetchAbsent(path)
			started = started || lz.at(path).is(inbound)
			fallthrough
		default:
			lz.backlog.prioritizeAt(path)
		}
	}
	if started { // files that programs wait for are requested before any read-ahead
		lz.loop.WakeIn(0)
	} else if lz.o.Lazy {
		lz.startReadAhead(now)
	}
}

// hasEditBehindDownload reports whether the last version in the queue of a path is a peer's edit in place that waits
// behind the download of the synced version. It is better to cancel the download then: the edit enters the tree without
// its content, and the reading programs see it sooner.
func (lz *lazyFiles) hasEditBehindDownload(path string, queue []*incoming) bool {
	if len(queue) == 0 || lz.pins.Covers(path) {
		return false
	}
	last := queue[len(queue)-1]
	return !last.own && !last.inProgress() && !last.content.Ready() && isLaterEdit(lz.tree.Get(path), last.theirs)
}

// holders returns the names of the members that may have the content of a path, for a message. Those are the members
// that are not lazy, have seen its synced version, and have not answered that they lack it.
func (lz *lazyFiles) holders(path string) string {
	e, members := lz.tree.Get(path), lz.otherMembers()
	if in := lz.at(path).first(); in != nil && in.own {
		members = lz.backlog.unasked(in)
	}
	var names []string
	for _, id := range members {
		if !lz.lazy[id] && lz.members[id].Covers(e.Version.Vector) {
			names = append(names, lz.sessions.MemberName(id))
		}
	}
	if len(names) == 0 {
		return "none known"
	}
	return strings.Join(names, ", ")
}
