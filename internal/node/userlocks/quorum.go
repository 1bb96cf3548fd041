package userlocks

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/locking"
	"resonate/merkle"
	"resonate/pkg/timers"
)

// Quorum implements control.Locker. It returns the state of the lock service and its voters.
func (l *Locker) Quorum(ctx context.Context) (control.Quorum, error) {
	s := l.lockService.Status()
	known := l.members()
	called := func(id locking.NodeID) string {
		return cmp.Or(known[merkle.NodeID(id)].Label, merkle.NodeID(id).Short())
	}
	led := s.Leads != (locking.NodeID{}) || s.Through != (locking.NodeID{}) // a valid lease is useless without it
	refusals, outdated := l.outdated()
	q := control.Quorum{
		Majority: s.Guaranteed && led && !s.NeedsTakeOver, NeedsTakeOver: s.NeedsTakeOver && len(outdated) == 0,
		Generation: s.Generation, Voters: []control.Voter{}, Outdated: outdated,
	}
	if s.Leads != (locking.NodeID{}) {
		q.Leader = cmp.Or(known[merkle.NodeID(s.Leads)].Name, merkle.NodeID(s.Leads).Short())
	}
	for _, v := range s.Keepers {
		q.Voters = append(q.Voters, control.Voter{
			ID: merkle.NodeID(v.Node).String(), Name: called(v.Node), Self: v.Node == l.self, Leader: v.Node == s.Leads, Connected: v.Connected,
			Witness: known[merkle.NodeID(v.Node)].Witness, Outdated: refusals[merkle.NodeID(v.Node)] != "",
		})
	}
	if q.Majority { // otherwise Locks would wait for a leader
		list, _ := l.Locks(ctx, control.Resource{})
		for _, lock := range list {
			switch {
			case lock.State == "waiting":
				q.Waiting++
			case !lock.Delegated:
				q.Held++
			}
		}
	} else {
		for _, c := range l.lockService.LastKnown() {
			q.CheckOuts = append(q.CheckOuts, l.lockOf(c))
		}
	}
	switch {
	case q.Majority && q.Leader == "":
		q.Line = "locks are available; the leader is reached through " + called(s.Through)
	case q.Majority:
		q.Line = "locks are available; " + called(s.Leads) + " leads"
	case len(outdated) > 0:
		q.Line = "locks are unavailable: too few of the machines that grant them are connected; " + l.meanwhile() +
			". Upgrade resonate on " + strings.Join(outdated, ", ") + ", where it is too old to connect"
	case q.NeedsTakeOver:
		q.Line = "locks are unavailable: they depend on a machine that was removed; " + l.meanwhile() +
			". Run resonate cluster take-over on one of the remaining machines, unless that one will join again"
	case s.Restored && !led:
		q.Line = "locks are unavailable: this node's state was restored from a backup, or copied; " + l.meanwhile() + ". " +
			recoveryWords(s.Awaited, called)
	default:
		q.Line = "locks are unavailable: too few of the machines that grant them are connected; " + l.meanwhile() +
			". Wait for the others, or, if they are all lost for good, run resonate cluster take-over on this machine"
		if len(q.Voters) == 0 {
			q.Line += "; none of them has connected since this daemon started"
		}
		if len(q.Voters) <= 1 {
			q.Line += ". To keep locks while one machine is off, run resonate witness on a third one"
		}
	}
	if s.Problem != nil {
		q.Line += "; this node cannot run the lock service: " + s.Problem.Error()
	}
	return q, nil
}

// outdated returns the refusals of the peers that need an upgrade, and the names of the members among them.
func (l *Locker) outdated() (refusals map[merkle.NodeID]string, names []string) {
	if l.files == nil {
		return nil, nil
	}
	return l.files.Outdated().Refusals(), l.files.Outdated().Members()
}

// recoveryWords says what a restored node waits for.
func recoveryWords(awaited []locking.NodeID, called func(locking.NodeID) string) string {
	if len(awaited) == 0 {
		return "It waits until the locks that it may have forgotten have expired, which usually takes 35 seconds"
	}
	var names []string
	for _, id := range awaited {
		names = append(names, called(id))
	}
	slices.Sort(names)
	return "It waits for " + strings.Join(names, ", ") + ", which may hold or grant locks that " +
		"it has forgotten. If they are permanently lost, run resonate cluster take-over"
}

// meanwhile says what happens to changes while locks are unavailable.
func (l *Locker) meanwhile() string {
	if l.readOnly {
		return "local changes wait, because of -partition readonly"
	}
	return "changes still sync, without locks"
}

// TakeOver implements control.Locker. It makes this node the only voter.
func (l *Locker) TakeOver(ctx context.Context) (control.Quorum, error) {
	_, outdated := l.outdated()
	if err := (control.Quorum{Outdated: outdated}).CheckTakeOver(); err != nil {
		return control.Quorum{}, err
	}
	if err := l.lockService.TakeOver(); err != nil {
		return control.Quorum{}, err
	}
	for end := time.Now().Add(takeOverTime); !l.lockService.Guaranteed() && time.Now().Before(end) && ctx.Err() == nil; {
		timers.Sleep(ctx, 10*time.Millisecond)
	}
	return l.Quorum(ctx)
}

// takeOverTime is how long a node that has taken over waits for its own session.
const takeOverTime = 5 * time.Second
