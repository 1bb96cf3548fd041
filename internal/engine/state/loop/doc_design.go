package loop

// This file describes what runs on a replica's loop, and what runs beside it. File names without a directory are those
// of package replica.

// Workers
//
// The loop owns the tree, the records, the queues and the peers, so no mutex guards them. The workers are:
//
//   - Hashers (scan_read.go): one for each processor, and at least two, for files that events report. As many again
//     read the files that scans find, so that an edit does not wait behind a scan. One large file at a time is read on
//     all processors (merkle.SplitAt). One more hasher reads small edits while the others are busy.
//   - One scan at a time (scan_walk.go). On Linux, scans and their hashers have the lowest I/O priority
//     (internal/folder/read_linux.go).
//   - Up to six flushes: four for recent edits, one for a few other files, and one for large or many (package flush).
//   - One commit at a time (package catalog), and one goroutine that thins and trims the history (package history).
//   - For each peer (package session): a reader of messages, block servers, and a reader of the small files that are
//     sent with announcements. Also four fetchers, or twelve if a round trip takes 20 ms or more. The fetchers of all
//     peers share the state of a large file under its own mutex.
//   - Two writers of content that needs no fetch: empty files, and bytes that came with an announcement.
//   - One writer for each new directory, of which two write at a time (receive_group.go), and one for each patch
//     (receive_patch.go).
//   - Up to 64 text merges, of 8 MiB in total (publish_rebase.go), and one worker that stores merge bases (package
//     mergebase).
//
// The watcher, the SSH mesh and the control server have their own goroutines. They share only channels and calls with
// the loop.

// Start and shutdown
//
// A replica reads the index, hashes the tree, watches the directories and then scans. The loop handles events
// meanwhile, and takes one batch of the scan at a time. So an edit is published ahead of the rest of the scan. A
// deletion waits for the end of the scan, because it may be half of a move.
//
// When a replica becomes idle after much work, it compacts its records, unmaps the index and returns free memory to the
// system (replica_memory.go).
//
// node.Node.Run starts the replica, the mesh and the lock service. The daemon adds the control server, the mount and
// the rest (internal/daemon/runner). When one part exits, it stops the others.
//
// Code that starts a goroutine waits for it. The exception is a disk that does not respond at shutdown: after 800 ms
// the replica exits without its final commit, and the next start recovers from the intents.
