package syncproto

// Three kinds of message cover many paths at once. Each falls back to single announcements, which are always correct.
//
// A move or a recursive deletion carries the state hashes of the subtrees. A peer with the same hashes derives each
// entry itself. If the directory on its disk also matches its records exactly, it does one rename. A peer with other
// hashes answers with Expand, and gets the entries one by one, the new names first.
//
// A new directory is announced with the number of entries below it, so that the peer knows when it has all of them.
// Its small plain files go along as a bundle, up to merkle.MaxBundle files and MaxBundleBytes bytes. The sender builds
// the bundle from its tree, so a peer that asks later, or is reached through another node, gets one too. Files beyond
// these limits, or beyond the peer's allowance of bytes in flight, are announced one by one. So are all files for a
// lazy peer.
//
// A batch is applied as a whole only by the peers that are connected when it is sent. A peer that catches up later does
// so by a Diff, which knows nothing of batches.
