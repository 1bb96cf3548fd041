package replica

import (
	"sync/atomic"

	"resonate/internal/engine/subset/partial"
)

// The mountView owns what a mount has registered, and the demands: the downloads that programs wait for. It notifies
// the mount of the versions that arrive.
//
// It may begin and end demands, and withdraw their downloads. It changes neither the tree nor the folder's files.
type mountView struct {
	*ledger
	backlog *backlog

	editor       atomic.Pointer[Editor] // see EditIn
	mountCache   atomic.Pointer[Cache]  // see CacheIn
	arrivals     map[arrival]string     // the files that were last put in place
	earlyReaders partial.Joined         // the programs that read a version before it is in place
	ahead        readAhead
}
