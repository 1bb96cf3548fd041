// Package storesync syncs a folder through an encrypted store, for machines that are never on together.
//
// The store is passive storage, such as an S3 bucket. Every object in it has one writer and is never changed, so there
// are no locks. docs/formats/store.md has the format. The code uses these words:
//
//   - A head is a signed snapshot of one machine's tree. That machine is its writer. The entries are stored in
//     segments, and the blocks of the files in packs.
//   - A head offers the packs that it lists. A block in an offered pack need not be uploaded by any other machine.
//   - A loose pack is one that this machine has uploaded, and that its head does not list at present.
//   - A view is a head with its segments decoded, in memory. The index maps each block to a pack.
//   - The mirror is this package's copy of the replica's tree.
//   - A play presents one head to the replica, in a short in-process session with a send-only peer that has the
//     store's ID. So package reconcile decides what becomes of each version, as it does for any peer.
//   - An exchange alternates plays and writes until nothing is left to write. A round has one.
//   - A poll is the interval Options.Poll, in which most other times are measured.
//
// A Store works in rounds (round.go):
//
//  1. It lists the heads, and reads the new ones (heads.go, view.go).
//  2. It plays each to the replica (replay.go, session.go).
//  3. It updates the mirror, and uploads the blocks that no head offers (upload.go).
//  4. It writes its head (write.go, segments.go), and lists the heads again.
//  5. It plays its new head, from which the replica learns what the store has.
//
// A long play or upload is interrupted for this machine's changes (preempt.go, parallelupload.go, priority.go).
//
// The store is not trusted to keep anything. A missing object never means a deleted file: what cannot be read is left
// out of the play, and whoever has the content uploads it again. collect.go deletes what no head needs.
//
// The cost of a round depends on what has changed. A play looks only at the paths where its head and the replica
// differ, and views and the index are updated, not rebuilt (rewind.go, derived.go, index.go). Only a start and a
// collection walk whole trees.
//
// The goroutine of Run owns all state. Other goroutines send it requests, or read a copy of the status.
//
// Each of these rules has one place:
//
//   - Whether a head is accepted: admits in heads.go. Whether it is too old to be played: horizon.go.
//   - What a play leaves out: replay.go, fallbackversions.go; of a git repository: git.go.
//   - When an object is uploaded again: damage.go. How the history shrinks in a full store: storefull.go, evict.go.
//   - When a machine stops using the store: removal.go. What refuses "store remove": unfetched.go.
//   - Which uploads of a removed machine are still accepted: removedwriters.go. How long a retired machine's packs
//     stay: retired.go.
package storesync
