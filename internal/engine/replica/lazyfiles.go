package replica

// lazyFiles has what programs in the mount do with files that are not downloaded, or are still arriving: read, rename,
// truncate, delete and pin them. It also evicts files. It has no state of its own: the demands belong to the mountView.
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
