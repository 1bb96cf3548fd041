package replica

// The applier carries out one plan at one path: it fetches the content, has package placer put it in place, and
// records the result. It owns the directories' pending deletions, and the versions that are being flushed.
//
// It may change the folder's files, the records and the tree. It is below the publisher, because a rebase writes a
// file.
type applier struct {
	*ledger
	scanner   *scanner
	mountView *mountView
	backlog   *backlog

	justFlushed []*incoming // in this turn
	dirBarrier  deleteBarrier
}
