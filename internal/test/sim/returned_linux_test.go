package sim

import (
	"testing"

	"resonate/internal/test/level"
)

// TestReturnedNamesAreListed has one user remove a name, while the other changes what it names.
func TestReturnedNamesAreListed(t *testing.T) {
	level.E2E(t)
	const start = "D/b=b E/d=d E/.DS_Store=0 f=f ._f=0 .f.swp=0 f-wal=0 .git/HEAD=0 .git/ORIG_HEAD=0"
	const none = "A,B: now splits"
	for _, o := range []moveOutcome{
		{"deleted", "rm f", "write f=1", "f=1 ...", "A,B: splits f=\nA: keep-both f\nA,B: splits"},
		{"renamed unseen", "cp f g; rm f", "write t=1, move t f", "f=1 g=f ...", "A,B: splits f=\nB: rm f\nA,B: splits"},
		{"with its directory", "rm E", "write E/d=1", "E/d=1 ...", "A,B: splits E=\nB: keep-both E\nA,B: splits"},
		{"a new file in a directory", "cp E N; rm E", "write E/S/n=1", "E/S/n=1 N/d=d ...", "A,B: splits E="},
		{"by-products", "rm E ._f .f.swp f-wal .git/ORIG_HEAD", "write E/.DS_Store=1 ._f=1 .f.swp=1 f-wal=1 .git/ORIG_HEAD=1", "f=f ...", none},
		{"both delete", "rm f E", "rm f E", "!f=* ...", none},
		{"two new files", "write n=1; rm n", "write n=2", "n=2 ...", none},
	} {
		o.playRoutes(t, start)
		o.name, o.a, o.b = o.name+", the other way round", o.b, o.a
		o.playRoutes(t, start)
	}
}
