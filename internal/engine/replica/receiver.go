package replica

import "resonate/internal/engine/peers/fetcher"

// The receiver queues the versions that peers announce (receive.go), and takes each through its steps
// (receive_advance.go). It owns everything that is applied as a whole:
//
//   - groups, which this node forms to apply many files faster (receive_group.go);
//   - batches, which the sender forms because their changes belong together (receive_batch.go);
//   - moves and recursive deletions (receive_operations.go).
//
// It also repairs metadata that differ from the tree (receive_repair.go). It may change the queues, the folder's files,
// the records and the tree.
type receiver struct {
	*ledger
	publisher *publisher
	approvals *approvals
	planner   *planner
	applier   *applier
	scanner   *scanner
	mountView *mountView
	backlog   *backlog

	// forming collects the small files that are ready in this turn, to apply them together. It may be nil.
	forming *applyGroup
	// gathering has the staged directories that collect their contents. Some may have finished that already.
	gathering []*applyGroup
	// stagers is a semaphore that limits how many applyGroups are written at the same time.
	stagers     chan struct{}
	inBatches   map[batchID]*inBatch // the batches that are being received
	openBatches map[*peer]*inBatch   // the batch that each peer is announcing

	// forScripts has a callback for each download that a script has requested, and that belongs to no incoming version:
	// see fileHost.Fetch.
	forScripts map[*fetcher.Want]func(temp string, err error)
}
