package replica

// The applier carries out a reconcile.Plan for one path: it fetches the content, has package placer put it in place,
// and records the result. apply.go explains the steps. It owns the pending deletions of directories, and the versions
// that are being flushed to disk.
//
// It may change the folder's files, the records and the tree. It is below the publisher, because a rebase writes a
// file.
type applier struct {
	*ledger
	scanner   *scanner
	mountView *mountView
	backlog   *backlog

	// justFlushed has the incoming versions whose flush to disk has ended in this turn: see expireFlushes.
	justFlushed []*incoming
	dirBarrier  deleteBarrier
}
