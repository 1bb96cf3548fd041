package reconcile

func publishAs(o Outcome) Step { return Step{Do: DoPublish, Outcome: o} }

func fetchFor(r Reason) Step { return Step{Do: DoFetch, For: r} }

var publishUnlocked = Step{Do: DoPublish, Unlocked: true}

// nextTable has the cases of Next: the synced version, the local change ("-": none), the announced version, further
// facts (factWords), and the resulting step.
var nextTable = []struct {
	synced, found, incoming, facts string
	want                           Step
}{
	// Nothing has changed, and nothing is announced.
	{"a O1", "-", "-", "", do(DoNothing)},
	{"a O1", "-", "-", "local", do(DoNothing)},
	{"a O1", "-", "-", "reading", do(DoRead)},
	{"a O1", "-", "-", "unsteady", wait(ForWriter)},
	{"a O1", "-", "-", "held", wait(ForApproval)},
	{"a O1", "-", "-", "undoing", do(DoRestore)}, // the version that would undo it is gone with its peer
	{"a O1", "-", "-", "undoing unexamined", do(DoExamine)},
	{"gone O1", "-", "-", "undoing", wait(ForApproval)},
	{"gone O1", "-", "-", "lingers", wait(ForSettling)},
	{"a O1", "-", "-", "misfit", wait(ForSettling)},

	// Bursts.
	{"a O1", "b", "-", "", publishUnlocked},
	{"a O1", "b", "-", "unexamined", do(DoExamine)},
	{"a O1", "b", "-", "no-verdict", do(DoCheckBurst)},
	{"a O1", "gone", "-", "no-verdict", do(DoCheckBurst)},
	{"a O1", "a!", "-", "no-verdict", publishUnlocked},
	{"-", "b", "-", "burst-open", publishUnlocked},
	{"a O1", "b", "-", "burst-open", wait(ForBurst)},
	{"a O1", "b", "-", "burst-open judged", publishUnlocked},
	{"dir O1", "gone", "-", "burst-open", wait(ForBurst)},
	{"-", "b", "-", "burst-open below-unjudged", wait(ForBurst)},
	{"-", "b", "-", "burst-open judged together", wait(ForBurst)},
	{"a O1", "b", "-", "burst", do(DoHold)},
	{"dir O1", "gone", "-", "burst asked", do(DoHold)},
	{"a O1", "b", "-", "burst asked", wait(ForLock)},
	{"a O1", "gone", "-", "burst in-command", wait(ForCommand)},
	{"a O1", "gone", "-", "burst judged", publishUnlocked},
	{"-", "b", "-", "burst", publishUnlocked},

	// Locks.
	{"-", "b", "-", "in-new-dir", wait(ForDirectory)},
	{"-", "b", "-", "unpacked", wait(ForQuiet)},
	{"a O1", "gone", "-", "follows", wait(ForUnsentFiles)},
	{"-", "-", "-", "open", wait(ForClose)},
	{"a O1", "b", "-", "locks old", do(DoVerify)},
	{"a O1", "b", "-", "locks", do(DoTakeLock)},
	{"a O1", "b", "-", "had", do(DoPublish)},
	{"a O1", "b", "-", "not-had", do(DoAskLock)},
	{"a O1", "b", "-", "not-had waived", publishUnlocked},
	{"a O1", "b", "-", "locks-soon", wait(ForMajority)},
	{"a O1", "b", "-", "cut-off", wait(ForMajority)},
	{"a O1", "a", "-", "locks", do(DoPublish)}, // no change after all
	{"a O1", "a", "-", "locks meeting", do(DoTakeLock)},
	{"gone O1", "dir", "-", "locks implied", do(DoPublish)},

	// The order of the tree.
	{"-", "b", "-", "dir-waits", waitAt("docs")},
	{"-", "b", "-", "dir-stuck", publishUnlocked},
	{"-", "b", "-", "below-file", do(DoRescan)},
	{"dir O1", "gone", "-", "deletions", wait(ForDeletions)},

	// A change has its lock, and a concurrent version.
	{"a O1", "b", "c B2 O1", "had", publishAs(AsFound)}, // no base, no merge
	{"a O1", "b", "c B2 O1", "had base copy", publishAs(AsFound)},
	{"a O1", "b", "->c B2 O1", "had base", publishAs(AsFound)},
	{"a O1", "b", "a! B2 O1", "had base", publishAs(MergedMetadata)},
	{"a O1", "a!", "c B2 O1", "had base", do(DoFetch)},
	{"a O1", "a!", "c B2 O1", "had base fetched", publishAs(TheirContent)},
	{"a O1", "a!", "c B2 O1", "had base 1m pause", wait(ForRetry)}, // a long file takes its time
	{"a O1", "a!", "c B2 O1", "had base 1m pause failed", wait(ForRetry)},
	{"a O1", "a!", "c B2 O1", "had base 1m pause in-vain", publishAs(AsFound)}, // its author waits for this lock
	{"a O1", "b", "c B2 O1", "had base", do(DoFetch)},
	{"a O1", "b", "c B2 O1", "had base fetching", wait(ForContent)},
	{"a O1", "b", "c B2 O1", "had base 1m", publishAs(AsFound)},
	{"a O1", "b", "c B2 O1", "had base fetched", do(DoMerge)},
	{"a O1", "b", "c B2 O1", "had base fetched merging", wait(ForMerge)},
	{"a O1", "b", "c B2 O1", "had base fetched merged", publishAs(Merged)},
	{"a O1", "b", "c B2 O1", "had base fetched as-found", publishAs(OnTop)},
	{"a O1", "b", "c B2 O1", "had base fetched clashes loses", publishAs(Beside)},
	{"a O1", "b", "c B2 O1", "had base fetched clashes", publishAs(AsFound)},
	{"a O1", "b", "c B2 O1", "had base fetched unreadable loses", publishAs(AsFound)},
	{"a O1", "d", "c B2 O1", "had latest", publishAs(OnTop)},
	{"a O1", "b", "c B2 O1", "had latest", do(DoFetch)},
	{"a O1", "b", "c B2 O1", "had latest fetched", publishAs(Theirs)},
	{"b A2 O1", "b", "->c B2 O1", "had latest meeting", publishAs(Theirs)},
	{"a O1", "b", "dir B2 O1", "had latest", publishAs(AsFound)},

	// A local change goes first.
	{"a O1", "b", "c B2 O1", "asked", wait(ForLock)},
	{"a O1", "-", "c B2 O1", "reading", do(DoRead)},
	{"a O1", "-", "c B2 O1", "held", wait(ForApproval)},
	{"a O1", "-", "c B2 O1", "local fetched", do(DoPut)},
	{"a O1", "-", "a B2 O1", "local", do(DoUpdateTree)}, // the held change is unchanged
	{"a O1", "-", "a O1", "undoing", do(DoFetch)},
	{"a O1", "-", "b A2 O1", "lost-save", do(DoRepublish)},
	{"-", "-", "b A2", "lost-save", do(DoRepublish)},
	{"a O1", "-", "b A2 O1", "sourceless", do(DoRepublish)},
	{"a O1", "-", "b A2 O1", "lost-save absent", do(DoFetch)}, // there is nothing on the disk to keep
	{"a O1", "-", "a O1", "own undoing reading", do(DoRead)},

	// Versions that are not wanted any more.
	{"a O1", "b", "c B2 O1", "asked overtaken", do(DoDrop)},
	{"a O1", "-", "c B2 O1", "overtaken fetching", wait(ForContent)},
	{"a O1", "-", "c B2 O1", "doubled", do(DoAskAgain)},
	{"a O1", "-", "c B2 O1", "orphaned", do(DoAskAgain)},
	{"a O1", "-", "c B2 O1", "paused fetched", do(DoAskAgain)},
	{"a O1", "-", "a O1", "own absent paused", do(DoFetch)},
	{"b A2", "-", "a O1", "unannounced lost pause", do(DoAskAgain)},
	{"b A2", "-", "a O1", "lost pause", wait(ForRetry)}, // a peer says that it has it
	{"b A2", "-", "a O1", "followed lost pause", do(DoAskAgain)},
	{"a O1", "-", "a O1", "own unannounced lost pause undoing complete", do(DoRelease)},
	{"a O1", "-", "a O1", "own unannounced lost pause undoing", wait(ForRetry)},
	{"a O1", "-", "a O1", "own unannounced absent followed lost complete", do(DoDelete)},
	{"a O1", "-", "a O1", "own unannounced absent followed lost", do(DoFetch)}, // a node that is away may have it
	{"a O1", "-", "a O1", "own unannounced absent lost complete", do(DoFetch)},
	{"-", "-", "a O1", "bygone", do(DoDrop)},
	{"b A2", "-", "a O1", "bygone", do(DoDrop)}, // b was made when the tombstone of a was dropped
	{"b A2 O1", "-", "a O1", "", do(DoUpdateTree)},

	// Versions that wait.
	{"a O1", "-", "c B2 O1", "unexamined", do(DoExamine)},
	{"a O1", "-", "c B2 O1", "crashed", wait(ForScan)},
	{"a O1", "-", "a O1", "crashed own undoing", do(DoFetch)},
	{"a O1", "-", "c B2 O1", "undoable", wait(ForCommand)},
	{"a O1", "-", "c B2 O1", "awaits", waitAt("other")},
	{"a O1", "-", "c B2 O1", "pause", wait(ForRetry)},
	{"a O1", "-", "gone B2 O1", "twin", waitAt("other")},
	{"a O1", "-", "gone B2 O1", "behind", wait(ForNewFiles)},
	{"a O1", "-", "b B2 O1", "olddb", waitAt("db")},
	{"a O1", "-", "gone B2 O1", "olddb", waitAt("db")},
	{"a O1", "-", "gone B2 O1", "rules quiet", wait(ForRules)},
	{"a O1", "-", "gone B2 O1", "rules 10s", wait(ForRules)},
	{"a O1", "-", "gone B2 O1", "rules 10s quiet", do(DoPut)},
	{"a O1", "-", "gone B2 O1", "rules 1m", do(DoPut)},

	// The synced version differs from the disk.
	{"a O1", "-", "a O1", "own absent", do(DoFetch)},
	{"a O1", "-", "a O1", "own absent unwanted", do(DoDrop)},
	{"a O1", "-", "a O1", "own fits", do(DoDrop)},
	{"a O1", "-", "a O1", "own content", do(DoPut)},
	{"b A2 O1", "-", "a O1", "own undoing", do(DoDrop)},
	{"a O1", "-", "a O1", "forgotten", do(DoDelete)},
	{"b A2 O1", "-", "a O1", "forgotten", do(DoDrop)},

	// The disk must not, need not or cannot have it.
	{"a O1", "-", "new B2 O1", "", do(DoRefuse)},
	{"a O1", "-", "c B2 O1", "ignored", do(DoSkip)},
	{"-", "-", "c B1", "lazy", do(DoSkip)},
	{"-", "-", "c B1", "lazy no-dir", do(DoCreateParent)},
	{"-", "-", "c B1", "lazy uploading", wait(ForUpload)},
	{"a O1", "-", "c B2 O1", "lazy", do(DoFetch)}, // it was read here
	{"-", "-", "c B1", "refused", fetchFor(ForUnstorableName)},
	{"-", "-", "c B1", "refused fetched", do(DoStoreOffDisk)},
	{"-", "-", "c B1", "refused set-aside", do(DoStoreOffDisk)},
	{"-", "-", "dir B1", "refused", do(DoStoreOffDisk)},
	{"a O1", "-", "a O1", "own absent refused", do(DoStoreOffDisk)},
	{"a O1", "-", "a O1", "own absent refused connected", fetchFor(ForUnstorableName)},
	{"d A2 O1", "-", "c B2 O1", "absent refused", do(DoDrop)}, // a node that has both makes the copy

	// Conflicts.
	{"b A2 O1", "-", "c B2 O1", "fetched", do(DoPut)},
	{"b A2 O1", "-", "c B2 O1", "absent", do(DoRestore)}, // it is to be the copy
	{"b A2 O1", "-", "c B2 O1", "absent replaced", do(DoDefer)},
	{"b A2 O1", "-", "c B2 O1", "absent copy-known", do(DoFetch)},
	{"b A2 O1", "-", "c B2 O1", "absent unwanted", do(DoFetch)},
	{"b A2 O1", "-", "dir B2 O1", "absent", do(DoRestore)},
	{"b A2 O1", "-", "b A2 O1", "own absent lazy followed", do(DoFetch)}, // else the two would take turns for ever
	{"b A2 O1 #1", "-", "c B2 O1 #2", "locks base unanswered", do(DoFetch)},
	{"b A2 O1", "-", "c B2 O1", "locks base", do(DoLockForMerge)},
	{"b A2 O1", "-", "c B2 O1", "locks base copy", do(DoFetch)},
	{"b A2 O1", "-", "c B2 O1", "locks base unmerged", do(DoFetch)},
	{"b A2", "-", "c B2", "locks", do(DoFetch)}, // they have nothing in common
	{"b A2", "-", "c B2", "locks latest", do(DoLockForMerge)},
	{"b A2 O1", "-", "a! B2 O1", "locks base binary", do(DoLockForMerge)},
	{"b A2 O1", "-", "c B2 O1", "locks base binary", do(DoFetch)},
	{"b A2 O1", "-", "c B2 O1", "locks base no-lock", do(DoLockForMerge)},
	{"b A2 O1", "-", "c B2 O1", "locks base no-lock 15s", do(DoFetch)},
	{"b A2 O1", "-", "c B2 O1", "locks unasked", do(DoAskAuthors)},
	{"b A2 O1", "-", "c B2 O1", "locks unasked binary", do(DoFetch)},
	{"b A2 O1", "-", "c B2 O1", "locks unanswered-query", wait(ForMerge)},
	{"b A2 O1", "-", "c B2 O1", "locks", do(DoFetch)}, // no author merges them
	{"b A2 O1", "-", "c B2 O1", "locks-soon", wait(ForMajority)},
	{"b A2 O1", "-", "c B2 O1", "locks-soon 15s", do(DoFetch)},

	// With its batch, with its directory, or alone.
	{"a O1", "-", "c B2 O1", "", do(DoFetch)},
	{"a O1", "-", "c B2 O1", "fetched", do(DoPut)},
	{"a O1", "-", "c B2 O1", "fetched stale-link", do(DoUnlink)},
	{"a O1", "-", "a! B2 O1", "content", do(DoPut)},
	{"-", "-", "c B1", "no-dir", do(DoCreateParent)},
	{"-", "-", "c B1", "batch", fetchFor(ForBatch)},
	{"-", "-", "c B1", "batch fetched no-dir", do(DoAwaitBatch)},
	{"-", "-", "c B1", "packed", wait(ForBatch)},
	{"-", "-", "dir B1", "vacant few-inside", do(DoStageDir)},
	{"-", "-", "dir B1", "vacant few-inside alone", do(DoPut)},
	{"-", "-", "c B1", "in-build vacant no-dir along", do(DoStageWithDir)},
	{"-", "-", "c B1", "in-build vacant no-dir", fetchFor(ForDirectory)},
	{"-", "-", "c B1", "in-build no-dir", do(DoBypass)},
	{"-", "-", "c B1", "in-build vacant along rules", do(DoBypass)},
	{"-", "-", "gone B1", "in-build", do(DoPut)},
}
