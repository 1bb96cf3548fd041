package reconcile

import "time"

// A Step is the one thing to do for a path now.
type Step struct {
	Do   Action
	Wait // for DoWait. For DoFetch, Wait.For says what the content is fetched for

	Plan     Plan    // for the actions that change the synced version
	Outcome  Outcome // for DoPublish
	Unlocked bool    // for DoPublish: publish without a token

	Left Work // all remaining work at the path; zero exactly for DoNothing
}

// An Action is what a step does.
type Action uint8

// The actions.
const (
	DoNothing Action = iota
	DoWait           // see Step.For
	DoExamine        // fill in Facts.LocalState, and ask again

	// For local changes.
	DoRead       // the file is being read
	DoCheckBurst // have a Guard judge it with all others, and ask again
	DoHold       // hold it for the user's approval
	DoVerify     // check that it still matches the disk, and ask again
	DoRescan     // forget it, and scan the path again
	DoTakeLock   // use a lock that the node has, and ask again
	DoAskLock    // request the lock from the cluster
	DoMerge      // merge it with the text of its concurrent version
	DoPublish    // make it the synced version, and announce it

	// For announced versions.
	DoFetch        // get the content of the version, or of the concurrent version
	DoDrop         // drop it; there is nothing to do
	DoAskAgain     // drop it, and request the path from the peers again
	DoRefuse       // this node does not know its kind
	DoDelete       // delete the synced version, as a change of this node
	DoUpdateTree   // apply the plan to the tree only
	DoSkip         // like DoUpdateTree, but the disk then lacks the version
	DoStoreOffDisk // like DoUpdateTree, but store the content in folder.UnstorableDir
	DoUnlink       // remove the link that was made for it, and ask again
	DoRelease      // stop holding the change, and publish it
	DoRestore      // queue the synced version, ahead of all others
	DoDefer        // move it behind the other versions in the queue
	DoLockForMerge // record an empty change, to get a lock for the conflict
	DoAwaitBatch   // let it wait for the rest of its batch
	DoStageWithDir // apply it with its new directory
	DoBypass       // let that directory proceed without it, and ask again
	DoCreateParent // create its directory, and ask again
	DoStageDir     // start assembling the new directory's contents
	DoPut          // apply the plan to the disk
	DoRepublish    // make a new version that replaces it and leaves the disk as it is
	DoAskAuthors   // ask the authors of a conflict whether they merge it, and ask again
)

// Work is a set of the kinds of work that remain at a path.
type Work uint32

// The kinds of work.
const (
	Hashing           Work = 1 << iota // a file is being read
	AwaitingReread                     // a file is left alone until it is read again
	Publishing                         // a change is about to be sent
	Unpacking                          // a change waits for its new directory to be quiet
	Withheld                           // a change waits for a lock
	Holding                            // a change waits for approval, or for a peer's content to undo it
	Receiving                          // a version is being received
	Stalled                            // a version cannot be received now
	Expected                           // Receiving or Stalled, with no problem reported to the user
	Settling                           // a deleted directory is waiting to become empty
	RepairingMetadata                  // the synced metadata must be set again

	AnyWork = 1<<iota - 1
)

var actionTexts = [...]string{
	DoNothing:      "no action is needed",
	DoExamine:      "it is about to be examined",
	DoRead:         "it is being read, and will then be sent to the peers",
	DoCheckBurst:   "it is being checked for a burst of deletions and rewrites, and will then be sent to the peers",
	DoHold:         "it is about to be held",
	DoVerify:       "it is about to be sent to the peers",
	DoRescan:       "it is about to be examined again",
	DoTakeLock:     "it is being locked, and will then be sent to the peers",
	DoAskLock:      "its lock is about to be requested",
	DoMerge:        "it is about to be merged with a peer's change",
	DoPublish:      "it is about to be sent to the peers",
	DoFetch:        "its content is about to be fetched",
	DoDrop:         "it contains nothing new, and is about to be dropped",
	DoAskAgain:     "it is about to be requested from the peers again",
	DoRefuse:       "it cannot be applied: a newer version of resonate created it",
	DoDelete:       "no peer has it any more, and it is about to be deleted here",
	DoUpdateTree:   "it is about to be recorded as synced; the disk needs no change",
	DoSkip:         "it is about to be recorded as synced, without being stored on this disk",
	DoStoreOffDisk: "it is about to be recorded as synced, but this file system does not allow its name",
	DoUnlink:       "it is about to be applied",
	DoRelease:      "it cannot be undone: the local version is about to be sent",
	DoRestore:      "the synced version is about to be fetched",
	DoDefer:        "a later version is about to be applied first",
	DoLockForMerge: "it is about to be merged with the version here, under a lock",
	DoAwaitBatch:   "it is about to be applied with the rest of its batch",
	DoStageWithDir: "it is about to be applied with its new directory",
	DoBypass:       "it is about to be applied",
	DoCreateParent: "its directory is about to be created",
	DoStageDir:     "its contents are about to be collected",
	DoRepublish:    "the local file is kept, and the peers are about to be notified",
	DoAskAuthors:   "it cannot be merged here, and the nodes that changed it are about to be asked",
	DoPut:          "it is about to be applied",
}

// String describes the next step to a user.
func (s Step) String() string {
	if s.Do == DoWait {
		return s.Wait.String()
	}
	return actionTexts[s.Do]
}

func do(a Action) Step { return Step{Do: a} }

func await(w Wait) Step { return Step{Do: DoWait, Wait: w} }

func wait(r Reason) Step { return Step{Do: DoWait, For: r} }

// waitUpTo waits for a reason, and no longer than delay.
func waitUpTo(r Reason, delay time.Duration) Step { return Step{Do: DoWait, For: r, Delay: delay} }

func waitAt(path string) Step { return Step{Do: DoWait, For: ForPath, Path: path} }
