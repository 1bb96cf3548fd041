package lostversions

// This file describes how a replica as a whole survives crashes and disk faults. This package implements only the part
// about lost versions. File names without a directory are those of package replica.

// Order of writes
//
// The folder is changed only after the new content and an intent are on disk (apply_durable.go, package flush). So a
// single edit costs two syncs, which run in parallel. Merges, puts of scripts and evictions flush on the loop, because
// they need the outcome in the same turn. A folder on tmpfs is not flushed.
//
// The new state is committed in groups, 100 to 500 ms later. First the audit, the log of intents and the folder are
// synced, then one transaction writes the index. Then the intents of that group are dropped. Until then, all that a
// message may reveal, including an acknowledgement, is written to the log of intents before the message is sent.
//
// A small group syncs only its own paths, the directories above them, the folder's generation, and what this node has
// changed besides, as in the history (catalog/sync.go, pkg/fs/safefs/sync.go). A bulk group takes one syncfs of the
// folder's file system. So no other file becomes durable with a commit: whoever needs that must sync the file.

// After a kill
//
// The file system is intact, and the index is slightly out of date. The next start takes these steps:
//
//  1. It finishes each patch that has a note, so that the history has a complete version
//     (folder/historydir/patchend.go).
//  2. It completes or undoes an interrupted swap, where a swap takes three moves (package recovery).
//  3. It compares each intent with the disk. A swap that happened becomes the synced version, and one that
//     did not is undone. A script's put is undone too, if neither the script nor a peer can know of it.
//  4. It moves complete temporary files whose content is not in the tree to lost+found in the history. It removes
//     partial files, those that have the content in their name (package transfer), and directories that were never in
//     place, since no user has written to them. Partial downloads of large files stay, and are resumed
//     (internal/engine/transfer/resume.go).
//  5. It scans the folder. Whatever differs from the records was changed meanwhile, and is published.

// After a power loss
//
// The boot ID has changed, and the last run did not exit cleanly. Each path has its old version, its new version, or a
// user's bytes.
//
//   - The intents are compared with the disk as after a kill. Logged state is used only if the disk confirms it.
//   - Whatever the first scan finds changed is a user's work, and is published before any peer's version is applied.
//   - The node may have lost versions that it had announced. Its next version of such a path lists the stamps in
//     question as a gap. A node that has a version from the gap keeps it as a conflict copy
//     (internal/reconcile/crash.go).
//   - If a peer announces a lost save and the disk has the older file, the node publishes that file again, with a gap.
//     If the disk has no file there, the save gets its name back only if the directory has not changed since the last
//     commit. Otherwise a user may have deleted the file, and the save becomes a conflict copy.
//   - CrashRemnant is a file that is empty or all zeros, and not newer than the real version. If the real version is
//     the synced one, it is fetched again (approvals_damage.go). Otherwise the crash remnant is published with a flag
//     that makes it lose against the real version on every node.

// Other faults
//
// Lost content: a node may need the synced content of a path, to undo a change or to replace a damaged file. It gives
// up when the connected peers lack the content, and no absent member is known to have had it. It then publishes the
// file on its disk, with a gap, and reports the loss.
//
// Failed write: after a failed sync, all files written since the last good sync are read back, bypassing the cache
// (approvals_damage.go). A file that differs is restored, not published. Until then the node does not report "in
// sync".
//
// Damaged index: every value has a checksum. Unreadable values are dropped, and a scan finds their paths again. An
// index that cannot be read at all is set aside and rebuilt (state.go). The node also forgets which changes it has
// seen, so that the entries that it lacks are not mistaken for deletions.
//
// Full disk or missing permission: the version is retried with growing pauses, and status reports the problem. No
// partial file is left at the path.
