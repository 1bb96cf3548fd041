package replica

import "resonate/merkle"

// A copiesHost is a replica as package copies needs it.
type copiesHost struct{ r *Replica }

func (h copiesHost) Shelved(path string) bool   { return h.r.isShelved(path) }
func (h copiesHost) Elsewhere(path string) bool { return h.r.isElsewhere(path) }

func (h copiesHost) Replaced(path string, e *merkle.Entry) bool {
	held := h.r.at(path).held
	return held != nil && !held.sameContentAs(&change{attrs: &e.Attributes})
}

func (h copiesHost) Differences() (refused, held int) {
	return h.r.paths.count(partlyRefused), h.r.paths.count(onHold)
}

func (h copiesHost) Selective() bool {
	return h.r.o.Lazy || h.r.rules.HasOwn() || !h.r.rules.Selection().IsZero()
}

func (h copiesHost) InUse() []string { return h.r.waits.Files() }
