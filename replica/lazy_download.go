package replica

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"resonate/replica/internal/subset/partial"
)

// ErrElsewhere is what Fetch returns if no node that has the file can be reached.
var ErrElsewhere = errors.New("its content is only on machines that are unreachable")

// peerPatience is how long a program waits for a peer with the file to connect.
const peerPatience = 2 * time.Second

// Fetch returns when the synced content of a path is on this disk, or can no longer be fetched.
func (r *Replica) Fetch(ctx context.Context, path string) error { return r.awaitContent(ctx, path, 0) }

// awaitContent is Fetch. ahead is 1 if the caller does not wait for the whole file, and otherwise 0.
func (r *Replica) awaitContent(ctx context.Context, path string, ahead int) error {
	var d *demand
	err := r.loop.Do(ctx, func() {
		if !r.isNotDownloaded(path) && r.at(path).demand == nil {
			return
		}
		d = r.addDemand(path)
		d.users, d.ahead = d.users+1, d.ahead+ahead
		r.ahead.Read(path, time.Now())
	})
	if err != nil || d == nil {
		return err
	}
	select {
	case <-d.over:
		return d.err
	case <-r.loop.Ended():
		return ErrStopped
	case <-ctx.Done():
		r.loop.Post(func() {
			if d.users, d.ahead = d.users-1, d.ahead-ahead; d.users == 0 && r.at(path).demand == d {
				r.endDemand(path, context.Canceled)
			}
		})
		return context.Cause(ctx)
	}
}

// tendDemands starts and ends the downloads that programs wait for.
func (r *Replica) tendDemands(now time.Time) {
	r.tendPrevious()
	started := false
	for path, p := range r.paths.with(demanded) {
		d, queue := p.demand, p.incoming
		offline := len(r.peers) == 0 && len(r.otherMembers()) > 0
		switch {
		case !r.isNotDownloaded(path):
			r.endDemand(path, nil)
		case d.isGuess():
			if len(queue) == 0 || queue[0].failed() || len(r.peers) == 0 { // it is tried once, and silently
				r.endDemand(path, ErrElsewhere)
			}
		case d.isReadMeanwhile() && r.isEditedMeanwhile(path, queue):
			r.endDemand(path, partial.ErrEdited)
			r.loop.WakeIn(0)
		case len(queue) > 0 && queue[0].noRoom != nil:
			r.endDemand(path, fmt.Errorf("download %s: %w", path, queue[0].noRoom))
		case r.staysLost(p.first()) && queue[0].own:
			r.endDemand(path, r.lostError(queue[0]))
		case offline && now.Sub(d.since) >= peerPatience, len(queue) > 0 && queue[0].tries > triesToReport:
			has := r.holders(path)
			if d.users > 0 {
				r.log.Warn("a program cannot read a file that is not downloaded: connect a machine that has it", "path", path, "may_have", has)
			}
			r.endDemand(path, fmt.Errorf("%s: %w: %s", path, ErrElsewhere, has))
		case offline:
			r.loop.WakeIn(peerPatience - now.Sub(d.since))
		case len(queue) > 0 && !queue[0].own && r.fromAbsent(queue[0], now):
			r.putAhead(r.syncedVersion(path))
		case len(queue) == 0:
			r.fetchAbsent(path)
			started = started || r.at(path).is(inbound)
			fallthrough
		default:
			r.hurryAt(path)
		}
	}
	if started { // these are requested first
		r.loop.WakeIn(0)
	} else if r.o.Lazy {
		r.tendReadAhead(now)
	}
}

// isEditedMeanwhile reports whether a peer's edit in place waits behind the download of a file. Programs that
// are reading the file see the edit sooner if it is applied without the content.
func (r *Replica) isEditedMeanwhile(path string, queue []*incoming) bool {
	if len(queue) == 0 || r.pins.Covers(path) {
		return false
	}
	last := queue[len(queue)-1]
	return !last.own && !last.underWay() && !last.content.Ready() && isLaterEdit(r.tree.Get(path), last.theirs)
}

// holders names the members that know the synced version of a path, and have not answered that they lack its content.
func (r *Replica) holders(path string) string {
	e, members := r.tree.Get(path), r.otherMembers()
	if in := r.at(path).first(); in != nil && in.own {
		members = r.unasked(in)
	}
	var names []string
	for _, id := range members {
		if !r.lazy[id] && r.members[id].Covers(e.Version.Vector) {
			names = append(names, r.sessions.MemberName(id))
		}
	}
	if len(names) == 0 {
		return "none known"
	}
	return strings.Join(names, ", ")
}
