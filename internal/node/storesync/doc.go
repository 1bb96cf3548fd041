// Package storesync syncs a folder through an encrypted store, for machines that are never on together.
//
// Each machine keeps a head in the store: a signed snapshot of its tree, in segments, with the packs of blocks that it
// offers. Every object has one writer and is never changed, so there are no locks. A Store works in rounds (round.go):
//
//  1. It lists the heads, and reads the new ones (heads.go, view.go).
//  2. It plays each to the replica, as a send-only peer with the store's ID (replay.go, session.go). So package
//     reconcile decides what becomes of each version, as it does for any peer.
//  3. It copies the replica's tree, and uploads the blocks that no head offers (upload.go).
//  4. It writes its head (write.go, segments.go), and lists the heads again.
//  5. It plays its new head, from which the replica learns what the store has.
//
// A long play or upload is interrupted for this machine's changes (preempt.go, parallelupload.go, priority.go).
//
// The store is not trusted to keep anything. A missing object never means a deleted file: what cannot be read is left
// out of the play, and whoever has the content uploads it again. collect.go deletes what no head needs.
//
// A round costs what has changed. A play looks only at the paths where its head and the replica differ, and views and
// the index are updated, not rebuilt (rewind.go, derived.go, index.go). Only a start and a collection walk whole trees.
//
// The goroutine of Run owns all state. Other goroutines send it requests, or read a copy of the status.
//
// Each of these rules has one place:
//
//   - Whether a head counts: admits in heads.go. Whether it is too old to be played: horizon.go.
//   - What a play leaves out: replay.go, fallbackversions.go; of a git repository: git.go.
//   - When an object is uploaded again: damage.go. How the history gives way in a full store: storefull.go, evict.go.
//   - When a machine stops using the store: removal.go. What refuses "store remove": unfetched.go.
//   - What still counts of a removed machine's uploads: removedwriters.go. How long a retired one's packs stay:
//     retired.go.
package storesync
