package moves

import (
	"bytes"
	"iter"
	"slices"
	"time"

	"resonate/internal/reconcile"
	"resonate/merkle"
)

// This file tells a new file from a save of the last one of its name. Only the save follows a peer's rename of that.

// IsReuse reports whether a file that takes the name of a tombstone is a new one. After a deletion it is. After a
// rename it may be a save by way of a backup name, or the renamed file itself, unless it was born well after this
// node's own rename. born returns that time in nanoseconds since 1970, or 0 if the disk cannot tell.
func (k *Keeper) IsReuse(path string, tombstone *merkle.Entry, born func() int64) bool {
	v := tombstone.Version
	renamed := slices.ContainsFunc(k.Notes.From(path), func(n *reconcile.Note) bool {
		return n.Kind != reconcile.KeptBoth && n.By.Node == v.Author
	})
	return !renamed || v.Author == k.Self && time.Unix(0, born()).Sub(time.UnixMicro(int64(v.Stamp))) > saveTime
}

// MayLackNotes reports whether a member is known to have made changes that have not arrived. A tombstone can then have
// been dropped, although the note of a rival rename is still to come.
func (k *Keeper) MayLackNotes() bool {
	for id, seen := range k.Sessions.SeenByMembers() {
		if id != k.Self && k.Catalog.Seen().Of(id) < seen.Of(id) {
			return true
		}
	}
	return false
}

// ShareBlock reports whether two contents have a block in common.
func ShareBlock(a, b merkle.BlockList) bool {
	inA := make(map[merkle.Block]bool, len(a))
	for _, block := range a {
		inA[block] = true
	}
	return slices.ContainsFunc(b, func(block merkle.Block) bool { return inA[block] })
}

// KeepsNothing reports whether the text after has none of the lines of before. Each edit changes a text's only line, so
// then the words count. A single word shows nothing.
func KeepsNothing(before, after []byte) bool {
	parts := bytes.Lines
	if !bytes.Contains(bytes.TrimSpace(before), []byte("\n")) {
		parts = bytes.FieldsSeq
	}
	had, first := make(map[string]bool), firstPart(parts(after))
	for part := range parts(before) {
		if part = bytes.TrimSpace(part); len(part) == 0 {
			continue
		}
		if bytes.Equal(part, first) { // nearly every edit ends here, at the first line
			return false
		}
		had[string(part)] = true
	}
	for part := range parts(after) {
		if had[string(bytes.TrimSpace(part))] {
			return false
		}
	}
	return len(had) > 1
}

func firstPart(parts iter.Seq[[]byte]) []byte {
	for part := range parts {
		if part = bytes.TrimSpace(part); len(part) > 0 {
			return part
		}
	}
	return nil
}
