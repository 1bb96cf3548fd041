package replica

import "time"

// firstPeerTime is how long after its start a node expects its first session.
const firstPeerTime = time.Second

// readForAdoption has a directory that the first scan has found read next.
func (r *Replica) readForAdoption(d *newDir) {
	if d.lane == &r.scanLane && !d.begun {
		r.scanLane.files -= len(d.files)
		r.queue(&r.adoptLane, new(*d))
		*d = newDir{path: d.path, taken: true}
	}
}

// yieldsToAdoption reports whether the next directory of a lane waits for a peer's announcement.
func (r *Replica) yieldsToAdoption(l *lane, now time.Time) bool {
	d := l.dirs[0]
	return l == &r.scanLane && !d.begun && r.allows(adoptEqual, d.path) && (r.awaitsFirstPeer(now) || r.sessions.AwaitsLeader(d.path, now))
}

func (r *Replica) awaitsFirstPeer(now time.Time) bool {
	wait := firstPeerTime - now.Sub(r.started)
	if wait <= 0 || len(r.members) > 0 || r.scanLane.files < largeTree || !r.expectsPeers() {
		return false
	}
	r.loop.WakeIn(wait)
	return true
}

// isReadForAdoption reports whether a peer has announced the directories of a subtree.
func (r *Replica) isReadForAdoption(t *subtree) bool { return t.lane == &r.adoptLane }
