package progress

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/transfer"
)

// This file chooses the few files in transit that the status lists by name.

// maxNames is how many files on their way a status names.
const maxNames = 5

// Names lists up to maxNames files in transit. Those whose transfer has begun come first, and then the largest.
type Names []control.Transfer

func byInterest(a, b control.Transfer) int {
	if order := cmp.Or(cmp.Compare(min(b.Bytes, 1), min(a.Bytes, 1)), cmp.Compare(b.Size, a.Size)); order != 0 {
		return order
	}
	return strings.Compare(a.Path, b.Path)
}

// Add inserts a file into the list, unless its path is listed already, or maxNames others come before it.
func (n *Names) Add(t control.Transfer) {
	i, _ := slices.BinarySearchFunc(*n, t, byInterest)
	if i < maxNames && !slices.ContainsFunc(*n, func(named control.Transfer) bool { return named.Path == t.Path }) {
		*n = slices.Insert((*n)[:min(len(*n), maxNames-1)], i, t)
	}
}

// AddSent lists the files that have been on their way to peers for a while. peers has the progress for each peer, and
// large the large files that peers are fetching.
func (n *Names) AddSent(peers []*Outgoing, large []transfer.SentFile, now time.Time) {
	for _, f := range large {
		if now.Sub(f.Since) >= longTime || f.Size >= LongBytes {
			n.Add(control.Transfer{Path: f.Path, Sending: true, Bytes: f.Reached, Size: f.Size})
		}
	}
	for _, o := range peers {
		if o.since.IsZero() || now.Sub(o.since) < longTime || len(large) == 0 && now.Sub(o.active) > stuckTime {
			continue
		}
		for path, c := range o.awaited {
			if c.Bytes > 0 {
				n.Add(control.Transfer{Path: path, Files: c.Files, Sending: true, Size: c.Bytes})
			}
		}
	}
}
