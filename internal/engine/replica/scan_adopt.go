package replica

import "time"

// This file reads the directories of a new node in the order in which a peer announces them: see approvals_adopt.go.

// firstPeerTime is how long after its start a node expects its first session.
const firstPeerTime = time.Second

// readForAdoption has a directory that the first scan has found read next.
func (sc *scanner) readForAdoption(d *newDir) {
	if d.lane == &sc.scanLane && !d.begun {
		sc.scanLane.files -= len(d.files)
		sc.queue(&sc.adoptLane, new(*d))
		*d = newDir{path: d.path, taken: true}
	}
}

// yieldsToAdoption reports whether the next directory of a lane waits for a peer's announcement.
func (sc *scanner) yieldsToAdoption(l *dirQueue, now time.Time) bool {
	d := l.dirs[0]
	return l == &sc.scanLane && !d.begun && sc.allows(adoptEqual, d.path) && (sc.awaitsFirstPeer(now) || sc.sessions.AwaitsLeader(d.path, now))
}

func (sc *scanner) awaitsFirstPeer(now time.Time) bool {
	wait := firstPeerTime - now.Sub(sc.started)
	if wait <= 0 || len(sc.members) > 0 || sc.scanLane.files < largeTree || !sc.expectsPeers() {
		return false
	}
	sc.loop.WakeIn(wait)
	return true
}

// isReadForAdoption reports whether a peer has announced the directories of a subtree.
func (sc *scanner) isReadForAdoption(t *subtree) bool { return t.lane == &sc.adoptLane }
