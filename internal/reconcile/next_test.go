package reconcile

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"resonate/internal/test/level"
	"resonate/merkle"
)

// factWords are the words in which the rows of nextTable say what else is so.
var factWords = map[string]func(*Facts){
	"unexamined": func(f *Facts) { f.Examined = false },
	"copy":       func(f *Facts) { f.Node.Policy = KeepCopy },
	"latest":     func(f *Facts) { f.Node.Policy = KeepLatest },
	"locks":      func(f *Facts) { f.Node.Locks, f.LocalState.Merges = LocksGranted, true },
	"locks-soon": func(f *Facts) { f.Node.Locks, f.LocalState.Merges = LocksSoon, true },
	"cut-off":    func(f *Facts) { f.Node.Locks = LocksCutOff },
	"no-verdict": func(f *Facts) { f.Node.Burst = Unchecked },
	"burst-open": func(f *Facts) { f.Node.Burst = Postpone },
	"burst":      func(f *Facts) { f.Node.Burst = Hold },
	"paused":     func(f *Facts) { f.Node.Paused = true },
	"crashed":    func(f *Facts) { f.Node.Recovering = true },
	"connected":  func(f *Facts) { f.Node.Connected = true },
	"quiet":      func(f *Facts) { f.Node.Quiet = time.Hour },

	"reading":  func(f *Facts) { f.Reading = BeingRead },
	"unsteady": func(f *Facts) { f.Reading = KeepsChanging },
	"held":     func(f *Facts) { f.Held = HeldForApproval },
	"local":    func(f *Facts) { f.Held = HeldLocal },
	"undoing":  func(f *Facts) { f.Held = Undoing },
	"undoable": func(f *Facts) { f.Undoable = true },
	"lingers":  func(f *Facts) { f.DeletedButNotEmpty = true },
	"misfit":   func(f *Facts) { f.MetadataDiffers = true },

	"implied":        func(f *Facts) { f.Change.Cause = Implied },
	"meeting":        func(f *Facts) { f.Change.Cause = LockedMerge },
	"judged":         func(f *Facts) { f.Change.BurstChecked = true },
	"in-command":     func(f *Facts) { f.Change.InCommand, f.Change.Awaits = true, ForCommand },
	"together":       func(f *Facts) { f.Change.Together = true },
	"unpacked":       func(f *Facts) { f.Change.Unpacks = true },
	"in-new-dir":     func(f *Facts) { f.Change.Gathers = true },
	"asked":          func(f *Facts) { f.Change.Awaits = ForLock },
	"old":            func(f *Facts) { f.Change.Old = true },
	"waived":         func(f *Facts) { f.Change.LockSkipped = true },
	"had":            func(f *Facts) { f.Node.Locks, f.Change.Lock = LocksGranted, LockHad },
	"not-had":        func(f *Facts) { f.Node.Locks, f.Change.Lock = LocksGranted, LockMissing },
	"dir-waits":      func(f *Facts) { f.Change.Order.Dir = "docs" },
	"dir-stuck":      func(f *Facts) { f.Change.Order.Dir, f.Change.Order.DirStuck = "docs", time.Second },
	"below-file":     func(f *Facts) { f.Change.Order.BelowFile = true },
	"deletions":      func(f *Facts) { f.Change.Order.DeletionsBelow = true },
	"below-unjudged": func(f *Facts) { f.LocalState.ParentUnchecked = true },

	"own":       func(f *Facts) { f.Incoming.Own = true },
	"forgotten": func(f *Facts) { f.Incoming.Forgotten = true },
	"rules":     func(f *Facts) { f.Incoming.RuleFile = true },
	"10s":       func(f *Facts) { f.Incoming.Age, f.Concurrent.Age = 10*time.Second, 10*time.Second },
	"15s":       func(f *Facts) { f.Incoming.Age = 15 * time.Second },
	"1m":        func(f *Facts) { f.Incoming.Age, f.Concurrent.Age = time.Minute, time.Minute },
	"followed":  func(f *Facts) { f.Incoming.Followed = true },
	"overtaken": func(f *Facts) { f.Incoming.Overtaken = true },
	"doubled":   func(f *Facts) { f.Incoming.Duplicate = true },
	"orphaned":  func(f *Facts) { f.Incoming.Orphaned = true },
	"fetching":  func(f *Facts) { f.Incoming.Fetching, f.Concurrent.Fetching = true, true },
	"fetched":   func(f *Facts) { f.Incoming.Fetched, f.Concurrent.Fetched = true, true },
	"along":     func(f *Facts) { f.Incoming.Inline = true },
	"batch":     func(f *Facts) { f.Incoming.Batch = BatchOpen },
	"packed":    func(f *Facts) { f.Incoming.Batch = BatchPacked },
	"alone":     func(f *Facts) { f.Incoming.Alone = true },
	"unmerged":  func(f *Facts) { f.Incoming.Unmerged = true },
	"awaits":    func(f *Facts) { f.Incoming.Awaits = "other" },
	"pause": func(f *Facts) {
		f.Incoming.Pause, f.Incoming.PauseReason, f.Concurrent.Pause = time.Second, ForRetry, time.Second
	},
	"no-lock":     func(f *Facts) { f.Incoming.PauseReason = ForMajority },
	"failed":      func(f *Facts) { f.Incoming.Failed, f.Concurrent.Tries = true, rebaseTries-1 },
	"in-vain":     func(f *Facts) { f.Incoming.Failed, f.Concurrent.Tries = true, rebaseTries },
	"lost":        func(f *Facts) { f.Incoming.Lost = true },
	"unannounced": func(f *Facts) { f.Incoming.Unannounced = true },
	"complete":    func(f *Facts) { f.Node.Complete = true },
	"due":         func(f *Facts) { f.Incoming.Due = true },
	"problem":     func(f *Facts) { f.Incoming.Reported = true },

	"absent":     func(f *Facts) { f.LocalState.OnDisk, f.LocalState.LastWritten = 0, 0 },
	"bygone":     func(f *Facts) { f.LocalState.DeletedEverywhere = true },
	"unanswered": func(f *Facts) { f.LocalState.Put = f.LocalState.Synced },
	"unwanted":   func(f *Facts) { f.LocalState.Unwanted = true },
	"lost-save":  func(f *Facts) { f.LocalState.LostSave = true },
	"sourceless": func(f *Facts) { f.Incoming.Sourceless = true },
	"fits":       func(f *Facts) { f.LocalState.Fits = true },
	"ignored":    func(f *Facts) { f.LocalState.Ignored = true },
	"lazy":       func(f *Facts) { f.LocalState.MayLack = true },
	"uploading":  func(f *Facts) { f.Incoming.Uploading = true },
	"refused":    func(f *Facts) { f.LocalState.Refused = true },
	"set-aside":  func(f *Facts) { f.LocalState.ContentSetAside = true },
	"stale-link": func(f *Facts) { f.LocalState.StaleLink = true },
	"copy-known": func(f *Facts) { f.LocalState.CopyKnown = true },
	"replaced":   func(f *Facts) { f.LocalState.Replaced = true },
	"olddb":      func(f *Facts) { f.LocalState.OldDatabase = "db" },
	"behind":     func(f *Facts) { f.Incoming.Follows.For = ForNewFiles },
	"follows":    func(f *Facts) { f.Change.Follows.For = ForUnsentFiles },
	"open":       func(f *Facts) { f.Unread.For = ForClose },
	"twin":       func(f *Facts) { f.LocalState.ContentMovesTo = "other" },
	"content":    func(f *Facts) { f.LocalState.Content = true },
	"no-dir":     func(f *Facts) { f.LocalState.DirReady = false },
	"in-build":   func(f *Facts) { f.LocalState.DirStaged = true },
	"vacant":     func(f *Facts) { f.LocalState.Vacant = true },
	"few-inside": func(f *Facts) { f.LocalState.SmallEnoughToStage = true },

	"base":             func(f *Facts) { f.LocalState.Conflict.Base, f.Concurrent.Base = baseA, baseA },
	"unasked":          func(f *Facts) { f.LocalState.Conflict.Authors.Due = true },
	"unanswered-query": func(f *Facts) { f.LocalState.Conflict.Authors.Wait = time.Second },
	"binary":           func(f *Facts) { f.LocalState.Conflict.Binary = true },
	"loses":            func(f *Facts) { f.Concurrent.Loses = true },
	"merging":          func(f *Facts) { f.Concurrent.Text = TextMerging },
	"merged":           func(f *Facts) { f.Concurrent.Text = TextMerged },
	"as-found":         func(f *Facts) { f.Concurrent.Text = TextAsFound },
	"clashes":          func(f *Facts) { f.Concurrent.Text = TextClashes },
	"unreadable":       func(f *Facts) { f.Concurrent.Text = TextFailed },
}

// baseA is the file "a", of which both sides of a conflict were made.
var baseA = &merkle.Entry{
	Kind: merkle.File, Mode: 0o644, Size: 1, MTime: 'a', Content: merkle.HashBlock([]byte("a"))}

// factsOf returns the facts of a row. By default the path is examined, the synced version is on disk, its directory
// exists, and there are no locks and no burst.
func factsOf(t *testing.T, synced, found, incoming, words string) Facts {
	t.Helper()
	f := Facts{Path: path, Node: Node{Burst: Go}, Examined: true, LocalState: LocalState{Synced: entry(t, synced), DirReady: true}}
	if f.LocalState.Synced.Live() {
		f.LocalState.OnDisk, f.LocalState.LastWritten = f.LocalState.Synced.Kind, f.LocalState.Synced.Kind
	}
	if found != "-" {
		f.Change = Change{Found: true, Attrs: attributes(t, found)}
	}
	if f.Incoming.Entry = entry(t, incoming); f.Change.Attrs != nil {
		f.Concurrent.Entry = f.Incoming.Entry
	}
	f.LocalState.Content = f.Incoming.Entry != nil && f.Incoming.Entry.Kind != merkle.File
	for word := range strings.FieldsSeq(words) {
		if factWords[word] == nil {
			t.Fatalf("%q is no word for a fact", word)
		}
		factWords[word](&f)
	}
	return f
}

func TestNext(t *testing.T) {
	for _, row := range nextTable {
		got := Next(factsOf(t, row.synced, row.found, row.incoming, row.facts))
		if want := row.want; got.Do != want.Do || got.For != want.For || got.Outcome != want.Outcome || got.Unlocked != want.Unlocked {
			t.Errorf("synced %q, found %q, reported %q, %s:\ngot  %q (outcome %d, unlocked %t)\nwant %q (outcome %d, unlocked %t)",
				row.synced, row.found, row.incoming, row.facts, got, got.Outcome, got.Unlocked, want, want.Outcome, want.Unlocked)
		}
	}
}

func TestTableHasEveryAction(t *testing.T) {
	seen := make(map[Action]bool)
	for _, row := range nextTable {
		seen[row.want.Do] = true
	}
	for a := range Action(len(actionTexts)) {
		if !seen[a] {
			t.Errorf("no row ends with %q", do(a))
		}
	}
}

func TestWorkThatIsLeft(t *testing.T) {
	for _, row := range []struct {
		found, incoming, facts string
		want                   Work
	}{
		{"-", "-", "local", 0},
		{"b", "-", "reading", Publishing | Hashing},
		{"b", "c B1", "asked", Withheld | Receiving | Expected},
		{"b", "-", "cut-off", Withheld},
		{"-", "c B1", "failed", Stalled | Expected},
		{"-", "c B1", "failed problem", Stalled},
		{"-", "c B1", "failed problem due", Receiving},
		{"-", "c B1", "failed problem fetching", Receiving},
		{"-", "a O1", "own undoing", Holding | Stalled | Expected},
		{"-", "-", "unsteady lingers misfit", AwaitingReread | Settling | RepairingMetadata},
	} {
		if got := Next(factsOf(t, "a O1", row.found, row.incoming, row.facts)).Left; got != row.want {
			t.Errorf("found %q, reported %q, %s: got %010b, want %010b", row.found, row.incoming, row.facts, got, row.want)
		}
	}
}

// TestNextKeepsItsInvariants tries combinations of facts that nobody has thought of.
func TestNextKeepsItsInvariants(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	chance, words := rand.New(rand.NewPCG(1, 1)), slices.Sorted(maps.Keys(factWords))
	pick := func(of ...string) string { return of[chance.IntN(len(of))] }
	for range 200_000 {
		synced := pick("-", "gone O1", "a O1", "b A2 O1", "dir O1", "->a O1")
		found := pick("-", "-", "-", "gone", "a", "a!", "b", "dir")
		incoming := pick("-", synced, "gone B2 O1", "c B2 O1", "a! B2 O1", "dir B2 O1", "c B1")
		var some []string
		for range chance.IntN(8) {
			some = append(some, pick(words...))
		}
		f := factsOf(t, synced, found, incoming, strings.Join(some, " "))
		if broken := brokenInvariant(f, Next(f)); broken != "" {
			t.Fatalf("synced %q, found %q, reported %q, %s: %q: %s", synced, found, incoming, some, Next(f), broken)
		}
	}
}

func brokenInvariant(f Facts, s Step) string {
	takesIn := s.Do >= DoRefuse || s.Do == DoFetch && !f.Change.Found
	edited := f.Change.Found && f.Change.Cause == Edited
	destroys := edited && !f.Change.BurstChecked && Destroys(f.LocalState.Synced, f.Change.Attrs)
	switch {
	case (s.Do == DoNothing) != (s.Left == 0):
		return "a path rests when nothing is left to do, and only then"
	case s.String() == "":
		return "each step can be reported to a user"
	case s.Do == DoExamine && f.Examined, s.Do == DoTakeLock && f.Change.Lock != LockUntried:
		return "no step asks for what is known"
	case takesIn && (f.Change.Found || f.Reading != NotRead || f.Held == HeldForApproval):
		return "no version comes in over what no peer knows"
	case s.Do == DoPut && (f.LocalState.Ignored || f.Undoable || f.Node.Recovering && !f.undoes()):
		return "the disk stays as it is where it is ignored, may be undone, or is not scanned after a crash"
	case s.Do == DoPut && !f.LocalState.Content && !f.Incoming.Fetched:
		return "nothing is put without its content"
	case s.Do != DoPublish:
	case destroys && f.Node.Burst != Go:
		return "no content is destroyed at the peers before that is judged"
	case f.Change.Old:
		return "nothing is published that may be out of date"
	case edited && differs(f.LocalState.Synced, f.Change.Attrs) && f.Node.Locks != NoLocks && f.Change.Lock != LockHad && !f.Change.LockSkipped:
		return "no edit is published without its lock"
	}
	return ""
}
