package syncproto

import (
	"errors"
	"slices"

	"resonate/pkg/encoding/wire"
)

// MaxWaits is how many waits a Shortfall has.
const MaxWaits = 16

// maxWaitPaths is how many bytes of paths a node puts into one wait.
const maxWaitPaths = 2 << 10

// A Wait says why versions of some paths are not applied yet. It is only shown to users.
type Wait struct {
	Reason, Cause string   // a keyword and a description, each of at most maxReason bytes
	Paths         []string // the first of them, in at most MaxPlaces bytes
	Count         uint32   // how many there are
}

// NewWait returns a wait that names as many of the paths as fit.
func NewWait(reason, cause string, paths []string) Wait {
	w, bytes := Wait{Reason: reason, Cause: Reason(errors.New(cause)), Count: uint32(len(paths))}, 0
	for _, path := range paths {
		if bytes += len(path) + 1; bytes > maxWaitPaths {
			break
		}
		w.Paths = append(w.Paths, path)
	}
	return w
}

func (w *Wait) fields(c *wire.Codec) {
	wire.String(c, 1, &w.Reason)
	wire.String(c, 2, &w.Cause)
	placesField(c, 3, &w.Paths)
	wire.Uint(c, 4, &w.Count)
}

func (w Wait) check() error {
	if n := max(len(w.Reason), len(w.Cause)); n > maxReason {
		return malformed("wait with a text of %d bytes", n)
	}
	return checkPaths(w.Paths)
}

func (w Wait) equal(o Wait) bool {
	return w.Reason == o.Reason && w.Cause == o.Cause && w.Count == o.Count && slices.Equal(w.Paths, o.Paths)
}
