package replica

// With -lazy, a node has the whole tree but only some of the files' contents. The mount shows all files, and a file is
// downloaded when a program reads it. A synced file on such a node is in one of these states:
//
//	not downloaded  It is in the tree, and the mount shows a placeholder (lazy_placeholders.go). Exported
//	                names and users' messages call this "elsewhere".
//	demanded        A program, a peer or read-ahead waits for it, and it is being fetched (lazy_download.go).
//	                A large file can be read meanwhile (lazy_partial.go).
//	here            It is on the disk. The cache may evict it again (lazy_evict.go), unless it is pinned
//	                (lazy_pins.go).
//
// A mount on any node, lazy or not, also shows versions that are still on their way (lazy_closetoopen.go,
// lazy_notices.go and lazy_inflight.go).
//
// These invariants hold:
//
//   - The absence of a file that is not downloaded is never a deletion, because the path has no file in its record.
//   - To delete or overwrite such a file, the mount first gives it a record, as if it were here. The scanner then
//     finds an ordinary local change, also after a kill.
//   - A file is evicted only if it is unchanged, no program has it open, and a peer stores it.

// lazyFiles implements what programs in the mount do with files that are not downloaded, or are still arriving: read,
// rename, truncate, delete and pin them. It also evicts files. It has no state of its own: the demands belong to the
// mountView.
//
// It may change the folder's files, the records and the tree, on behalf of such a program or of the cache. Replica
// embeds it, so its exported methods are public.
type lazyFiles struct {
	*ledger
	receiver  *receiver
	publisher *publisher
	planner   *planner
	applier   *applier
	scanner   *scanner
	mountView *mountView
	backlog   *backlog
}
