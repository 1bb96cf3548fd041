// Package report builds the answers to "resonate status" and "resonate why" from the catalog, the sessions and the work
// in progress that the replica describes to it.
//
// absence.go decides when the status names a member that keeps tombstones, and store.go whether everything is uploaded.
package report

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/folder"
	"resonate/internal/folder/historydir"
	"resonate/internal/network/members"
	"resonate/merkle"
	"resonate/pkg/sys/kernel"
	"resonate/pkg/text/quote"
	"resonate/watcher"
)

// maxListed is how many held changes and problems a status lists.
const maxListed = 1000

// A Reporter belongs to a replica's loop, except where a method says otherwise.
type Reporter struct {
	OpenFilesHidden bool // see control.Watch

	folder   *folder.Folder
	history  *historydir.History
	catalog  *catalog.Catalog
	sessions *session.Manager
	unseen   map[merkle.NodeID]unseen // by absent member
}

// New returns the Reporter of a replica.
func New(f *folder.Folder, h *historydir.History, cat *catalog.Catalog, sessions *session.Manager) *Reporter {
	return &Reporter{folder: f, history: h, catalog: cat, sessions: sessions, unseen: make(map[merkle.NodeID]unseen)}
}

// Work is the work in progress in the whole folder.
type Work struct {
	Blocked    error // why the sync cannot complete, or nil
	Watcher    watcher.Status
	ToReceive  func(*session.Peer) control.Work
	Checking   func(*session.Peer) bool // what is known of the peer may be out of date
	StoresTree func(*session.Peer) bool // all that the peer acknowledges is on its disk
	Woke       time.Time                // when the last sleep of this machine ended
	AddReports func([]control.Peer)     // adds what the connected peers have said about themselves

	// These are called only for a folder with a store.
	BlockedOutbound func() error    // why a local change cannot enter the tree, or nil
	Unpublished     func() []string // the paths of the changes that wait for that

	Local     map[string]bool // the paths whose changes are not in the tree yet, and whether each is a deletion
	MoreLocal int             // new files that Local leaves out

	Scanned  bool // the first scan has ended
	Holding  bool // changes wait for the user's approval
	Moving   bool // files are being read, sent, received or compared
	Stuck    bool // work is left, and none of it can be done now
	Syncing  bool // any work is left that goes on by itself
	Unsent   bool // local changes are not in the tree yet
	Withheld bool // changes wait for a lock or a command
}

// Complete adds to s what the catalog and the sessions know, shortens its lists, and sums it up. s.Peers has what the
// network knows.
func (r *Reporter) Complete(s *control.Status, w Work) {
	root, self, id := r.catalog.Tree.Root(), r.folder.Marker.Node, r.folder.Marker.Folder
	s.Node, s.NodeID, s.PID = self.Short(), self.String(), os.Getpid()
	s.Folder = control.Folder{Path: r.folder.Root.Name(), ID: fmt.Sprintf("%x", id.ID), Shared: id.Shared}
	s.Roots = control.Roots{State: root.State.String(), Content: root.Content.String()}
	s.Files, s.Directories, s.Symlinks, s.Bytes = root.Files, root.Dirs, root.Symlinks, root.Bytes
	s.Peers, s.Guests = r.splitGuests(s.Peers)
	s.Peers = r.peerList(s.Peers, w)
	markOutdated(s.Peers, r.sessions.Outdated.Refusals())
	s.ReadOnly = r.sessions.Members().IsGuest(members.ID(self))
	r.addStore(s, w)
	r.addOnlyHere(s, w)
	for i := range s.Peers {
		r.addAbsence(&s.Peers[i], time.Now())
	}
	if w.Blocked != nil {
		s.Blocked = w.Blocked.Error()
		for i := range s.Peers {
			s.Peers[i].InSync = false
		}
	}
	if s.Progress != nil && cannotEnd(s) {
		s.Progress.SecondsLeft = -1
	}
	s.Sites = r.sessions.Sites()
	r.sessions.Traffic(s)
	s.Held, s.HeldMore = cutTo(s.Held, maxListed)
	s.Untaken, s.UntakenMore = r.sessions.Untaken()
	s.Problems, s.ProblemsMore = cutTo(append(s.Problems, r.addOwn(s)...), maxListed)
	for _, w := range r.folder.Rules.Warnings() {
		w.Since = s.Started
		s.Warnings = append(s.Warnings, w)
	}
	for _, n := range r.folder.Rules.Notes(&r.catalog.Tree) {
		list := &s.Notes
		if n.Warn {
			list = &s.Warnings
		}
		if len(*list) < maxListed {
			*list = append(*list, control.Problem{Path: n.Path, Cause: n.Cause, Remedy: n.Remedy, Since: s.Started})
		}
	}
	s.Watch = watchStatus(w.Watcher)
	s.Watch.OpenFilesHidden = r.OpenFilesHidden
	s.MissingSafeguards = kernel.Missing()
	s.State = r.stateOf(s, w)
}

// cannotEnd reports whether the transfer in progress waits for a user, so that its rate does not tell the time left.
func cannotEnd(s *control.Status) bool {
	isBlocked := func(p control.Peer) bool { return p.Blocked != "" && p.InUse == 0 }
	waitsHere := s.NoRoom.Files > 0 || control.IsMetered(s.Blocked)
	return s.Progress.What == "receive" && waitsHere || s.Progress.What == "send" && slices.ContainsFunc(s.Peers, isBlocked)
}

func cutTo[T any](list []T, most int) ([]T, int) {
	if len(list) <= most {
		return list, 0
	}
	return list[:most], len(list) - most
}

// stateOf sums up a status in a word.
func (r *Reporter) stateOf(s *control.Status, w Work) string {
	connected, away := 0, 0
	inSync, checking, blocked := true, false, s.Blocked != ""
	for _, p := range s.Peers {
		if p.State == "connected" {
			connected++
			inSync = inSync && (p.InSync || p.Checking)
			checking = checking || p.Checking
			blocked = blocked || p.Blocked != "" && !p.Checking
		} else if p.State != "self" {
			away++
		}
	}
	if s.Store.Works() {
		checking = checking || connected == 0 && s.Store.Read != nil && s.Store.Read.Before(w.Woke)
		connected++
		inSync = inSync && levelWith(s.Store)
	} else if s.Store != nil {
		away++
	}
	switch {
	case s.Paused != nil:
		return "paused"
	case !w.Scanned:
		return "scanning"
	case r.sessions.Members().Forgotten(members.ID(r.folder.Marker.Node)):
		return "forgotten"
	case connected == 0 && slices.ContainsFunc(s.Peers, control.Peer.ReportsRemoval):
		return "forgotten"
	case w.Holding:
		return "held"
	case connected == 0 && away == 0:
		return "alone"
	case connected == 0:
		return "no peer connected"
	case w.Stuck, blocked && !w.Moving:
		return "waiting"
	case !inSync || w.Syncing || w.Watcher.Delayed > 0:
		return "syncing"
	case w.Withheld:
		return "waiting"
	case checking:
		return "checking"
	}
	return "in sync"
}

// peerList joins what the network knows of peers with what the sessions do.
func (r *Reporter) peerList(network []control.Peer, w Work) []control.Peer {
	out := make([]control.Peer, 0, len(network))
	listed := make(map[string]bool)
	for _, n := range network {
		if n.ID != "" && listed[n.ID] {
			continue // two addresses of one node
		}
		if id, err := merkle.ParseNodeID(n.ID); err == nil {
			m, _ := r.sessions.Members().Member(members.ID(id))
			n.Name, n.Label = m.Name, m.Label
		}
		listed[n.ID] = true
		out = append(out, n)
	}
	for _, id := range merkle.SortedNodes(r.sessions.Peers()) {
		p := r.sessions.Peers()[id]
		at := slices.IndexFunc(out, func(c control.Peer) bool { return c.ID == id.String() })
		if at < 0 {
			out = append(out, control.Peer{ID: id.String(), Address: p.Link.Addr(), Since: p.Since})
			at = len(out) - 1
		}
		c := &out[at]
		c.State, c.Name, c.Label, c.Error = "connected", p.Name, p.Label(), ""
		c.RTTMillis = float64(p.Link.RTT().Microseconds()) / 1000
		c.ClockAheadSeconds = int64(p.Skew.Much(time.Now()).Round(time.Second).Seconds())
		c.ToSend, c.ToReceive = r.sessions.ToSend(p), w.ToReceive(p)
		c.SendsOnly, c.Witness, c.RootSent = p.SendOnly, r.sessions.IsWitness(p.ID), p.RootSent
		concurrent := c.Blocked // only the network knows of that
		w.AddReports(out[at : at+1])
		c.Blocked = cmp.Or(concurrent, c.Blocked)
		c.Checking = c.Scanning || w.Checking(p)
		c.InSync = !c.Checking && c.Blocked == "" && r.sessions.InSync(p) && c.ToSend.Files == 0 && c.ToReceive.Files == 0
		c.Differs = c.InSync && p.SendOnly && r.sessions.Compares(p) && !r.sessions.SameFiles(p)
	}
	return out
}

// markOutdated marks the peers that need an upgrade. One that is not being refused right now may have been upgraded
// since, so its error says both.
func markOutdated(peers []control.Peer, refusals map[merkle.NodeID]string) {
	for i := range peers {
		p := &peers[i]
		id, _ := merkle.ParseNodeID(p.ID)
		refusal := refusals[id]
		if refusal == "" || p.State == "connected" {
			continue
		}
		if p.Outdated = true; p.Error == "" || strings.Contains(p.Error, refusal) {
			p.Error = refusal
		} else {
			p.Error = "at the last contact: " + refusal + "; now: " + p.Error
		}
	}
}

func watchStatus(w watcher.Status) control.Watch {
	out := control.Watch{
		Mode: watcher.Mechanism, Directories: w.Watched, Uncovered: w.Uncovered, Overflows: w.Overflows, Cause: w.Cause, Remedy: w.Remedy,
	}
	if w.Cause != "" {
		out.Cause += fmt.Sprintf("; polling every %v", w.Interval.Round(time.Second))
		out.Remedy = cmp.Or(w.Remedy, "no action is needed")
	}
	if w.Interval.Round(time.Second) > w.RecentInterval {
		out.Cause += fmt.Sprintf(", and recently changed files every %v", w.RecentInterval)
	}
	if len(w.Uncovered) > 0 {
		out.Mode = "mixed"
	}
	if slices.Contains(w.Uncovered, ".") {
		out.Mode = "polling"
	}
	return out
}

// addOwn adds resonate's own files in the folder to a status. It returns a problem for each nested synced folder,
// and each directory whose contents are too deep.
func (r *Reporter) addOwn(s *control.Status) (problems []control.Problem) {
	own, folders := r.folder.Rules.OwnAndNestedPaths()
	for _, path := range own {
		if _, err := r.folder.Root.Lstat(path); err == nil {
			s.Own = append(s.Own, path)
		}
	}
	for _, dir := range folders {
		problems = append(problems, control.Problem{Path: dir, Cause: ownFolder, Remedy: ownFolderRemedy + quote.ShellPath(dir), Since: s.Started})
	}
	for _, p := range r.folder.Rules.TooDeep(&r.catalog.Tree) {
		p.Since = s.Started
		problems = append(problems, p)
	}
	return problems
}

// The cause and remedy for a nested synced folder.
const (
	ownFolder       = "a separate synced folder: its contents are not synced with this one"
	ownFolderRemedy = "ignore it here; or, to sync it as part of this folder: resonate forget-folder "
)
