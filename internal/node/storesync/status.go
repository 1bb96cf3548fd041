package storesync

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"resonate/internal/control"
	"resonate/internal/network/members"
	"resonate/merkle"
)

// This file builds the Status. The goroutine of Run updates a copy under a mutex, so that readers never wait for a
// round.

// The values of Status.Activity.
const (
	reading    = "reading"
	uploading  = "uploading"
	collecting = "collecting"
	checking   = "checking"
)

// A Status describes the store as this machine last saw it.
type Status struct {
	Activity         string // "reading", "uploading", "collecting" or "checking"; "" at rest
	Done, Total      int64  // bytes of that activity, except for reading
	Fetched, ToFetch int64  // bytes of the download, which may go on beside an upload; ToFetch may grow

	Root     merkle.Hash // the root hash of the tree that this machine's head has
	Uploaded bool        // the store has that tree, and all of its contents
	Waiting  Amount      // the files whose contents the store lacks
	Pending  []string    // the first few paths of Waiting

	Size            int64 // bytes of the packs that heads list, as stored
	Objects         int
	History         control.StoreHistory // may lack the latest versions: see MeasureHistory
	Listed, Written time.Time            // when the heads were last listed, and this machine's was written
	Heads           []HeadStatus
	Missing         int  // files of other machines that are not applied, because the store lacks their contents
	Stopped         bool // this machine no longer uses the store; Problems says why
	Problems        []Problem
}

// An Amount counts files.
type Amount struct {
	Files int
	Bytes int64
}

func (a *Amount) add(e *merkle.Entry) { a.Files, a.Bytes = a.Files+1, a.Bytes+e.Size }

// A HeadStatus describes one machine's snapshot in the store.
type HeadStatus struct {
	Node   merkle.NodeID
	Name   string
	Number uint64
	Time   time.Time // by its writer's clock
	Files  int
	Bytes  int64
	Self   bool
	Played bool // the replica has applied the snapshot, and no content was missing
}

// A Problem is something that the user should know. Remedy is empty if Cause names it.
type Problem struct{ Cause, Remedy string }

// Status returns the status. It waits for neither the store nor the replica.
func (s *Store) Status() Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	status := s.status
	if status.ToFetch > 0 { // a pack may take long, so its bytes count as they arrive
		status.Activity = cmp.Or(status.Activity, reading)
		status.Fetched = min(max(status.Fetched, int64(s.o.Received()-s.receivedBefore)), status.ToFetch)
	}
	return status
}

// update calls change with the status locked. Any goroutine may call it. change may replace a slice of the status, but
// must not modify its items, which readers share.
func (s *Store) update(change func(*Status)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.status)
}

// begin shows an activity in the status until end is called.
func (s *Store) begin(activity string, total int64) (end func()) {
	var outer string
	s.update(func(status *Status) {
		outer, status.Activity, status.Done, status.Total = status.Activity, activity, 0, total
	})
	return func() {
		s.update(func(status *Status) { status.Activity, status.Done, status.Total = outer, 0, 0 })
	}
}

// advance counts bytes of the current activity as done. Any goroutine may call it.
func (s *Store) advance(bytes int64) {
	s.update(func(status *Status) {
		if status.Done = min(status.Done+bytes, status.Total); status.Activity == uploading {
			status.Waiting.Bytes = status.Total - status.Done
		}
	})
}

// packBytes returns the stored size of the packs that the heads in use list, and the number of all their objects.
func (s *Store) packBytes() (bytes int64, objects int) {
	for _, v := range s.offering() {
		objects += 1 + len(v.head.AllSegments()) + len(v.packs)
		bytes += v.packBytes
	}
	return bytes, objects
}

// publish updates the Status that other goroutines read, and logs the problems that are new.
func (s *Store) publish() {
	var heads []HeadStatus
	for _, node := range merkle.SortedNodes(s.views) {
		v := s.views[node]
		m, _ := s.o.Replica.Members().Member(members.ID(node))
		root := v.tree.Root()
		heads = append(heads, HeadStatus{
			Node: node, Name: m.Label, Number: v.head.Name.Number, Time: v.head.Time, Files: root.Files, Bytes: root.Bytes,
			Self: node == s.self, Played: node == s.self || v.applied && v.missing == 0,
		})
	}
	problems, old := append(s.problems(), s.formerProblems()...), s.Status().Problems
	for _, p := range problems {
		if !slices.Contains(old, p) {
			s.o.Log.Warn("problem with the store", "cause", p.Cause, "remedy", p.Remedy)
		}
	}
	size, objects := s.packBytes()
	history := s.historyStatus()
	stopped, missing := s.stopped() != nil, s.leftOut()
	s.update(func(status *Status) {
		status.Heads, status.Problems, status.Size, status.Objects = heads, problems, size, objects
		status.Stopped, status.Missing = stopped, missing
		status.History = history
		if own := s.own(); own != nil {
			status.Written = own.head.Time
		}
	})
}

func (s *Store) problems() (list []Problem) {
	if stop, ok := errors.AsType[*stop](s.stopped()); ok {
		return []Problem{stop.Problem}
	}
	if errors.Is(s.failure, errNotRecovered) {
		return []Problem{{
			"this machine uploads nothing, because it cannot get back changes that it has lost in a power cut or a restore",
			"connect a machine that has them. If none has, see resonate lost, and run: resonate lost accept -force PATH",
		}}
	}
	if s.failure != nil {
		return []Problem{{Cause: s.failure.Error()}}
	}
	list = s.headProblems()
	for _, node := range s.passedOver() {
		list = append(list, Problem{
			fmt.Sprintf("no machine takes what %s has stored, because it lacks changes that it once had, as after a restore", s.nameOf(node)),
			"run that machine, and one that has those changes. If none has them, connect the restored machines directly, " +
				"and change a file on each",
		})
	}
	if err := s.refusedError(); err != nil {
		list = append(list, Problem{Cause: err.Error()})
	}
	for _, node := range merkle.SortedNodes(s.views) {
		if v := s.views[node]; v.missing > 0 && len(s.refused) == 0 {
			list = append(list, Problem{
				fmt.Sprintf("the store lacks the content of %s of %s", someFiles(v.missing, v.example), s.nameOf(node)),
				"that machine may still be uploading; otherwise run one that has the content and does not ignore it",
			})
		}
	}
	// A file that has waited less than half a polling interval for its upload is probably just being saved.
	if len(s.due) > 0 && !s.unfinished && time.Since(s.dueSince) > s.o.Poll/2 {
		list = append(list, s.notUploaded())
	}
	return list
}

// headProblems describes the heads that are missing, unreadable or not signed by a member, and the machines that have
// moved to another address.
func (s *Store) headProblems() (list []Problem) {
	list = s.noticeProblems()
	for _, node := range merkle.SortedNodes(s.broken) {
		list = append(list, Problem{
			fmt.Sprintf("cannot read what %s has stored: %v", s.nameOf(node), s.broken[node].cause),
			"run that machine: it stores its state again",
		})
	}
	for _, node := range s.older() {
		list = append(list, Problem{
			fmt.Sprintf("the store has lost the latest state of %s, or went back to an earlier one", s.nameOf(node)),
			"run that machine: it stores its state again. If it is gone for good, run resonate store resume",
		})
	}
	for _, node := range merkle.SortedNodes(s.strangers) {
		list = append(list, Problem{
			fmt.Sprintf("%v is ignored: its writer is not a member of this folder", s.strangers[node].Name),
			"if you do not know that machine, revoke the credentials and create a new store",
		})
	}
	return list
}

// someFiles describes n files, of which one is given.
func someFiles(n int, example string) string {
	if n == 1 {
		return fmt.Sprintf("the file %q", example)
	}
	return fmt.Sprintf("%d files, such as %q,", n, example)
}
