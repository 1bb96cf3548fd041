package replica

import "resonate/internal/engine/peers/fetcher"

// The receiver takes the peers' announcements, and takes each incoming version through its steps. It owns what is
// applied together: groups, batches, moves and recursive deletions. It also repairs metadata that differ from the tree.
//
// It may change the queues, the folder's files, the records and the tree.
type receiver struct {
	*ledger
	publisher *publisher
	approvals *approvals
	planner   *planner
	applier   *applier
	scanner   *scanner
	mountView *mountView
	backlog   *backlog

	forming     *applyGroup          // of the versions that are ready in this turn, or nil
	gathering   []*applyGroup        // of new directories; some may have been closed since the last turn
	stagers     chan struct{}        // a token for each new directory that is being written
	inBatches   map[batchID]*inBatch // on their way in
	openBatches map[*peer]*inBatch   // the batch that each peer is announcing

	forScripts map[*fetcher.Want]func(temp string, err error) // the wants of no version: see fileHost.Fetch
}
