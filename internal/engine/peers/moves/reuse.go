package moves

import (
	"bytes"
	"slices"
	"time"
	"unicode"

	"resonate/internal/reconcile"
	"resonate/merkle"
)

// This file tells a new file from a save of the last one of its name. Only the save follows a peer's rename of that.

// IsReuse reports whether a file that takes the name of a tombstone is a new one. After a deletion it is. After a
// rename it may be a save by way of a backup name, or the renamed file itself, unless it was born well after this
// node's own rename. born returns that time in nanoseconds since 1970, or 0 if the disk cannot tell.
func (k *Manager) IsReuse(path string, tombstone *merkle.Entry, born func() int64) bool {
	v := tombstone.Version
	renamed := slices.ContainsFunc(k.Notes.From(path), func(n *reconcile.MoveNote) bool {
		return n.Kind != reconcile.KeptBoth && n.By.Node == v.Author
	})
	return !renamed || v.Author == k.Self && time.Unix(0, born()).Sub(time.UnixMicro(int64(v.Stamp))) > saveTime
}

// MayLackNotes reports whether a member is known to have made changes that have not arrived. A tombstone can then have
// been dropped, although the note of a competing rename is still to come.
func (k *Manager) MayLackNotes() bool {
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

// KeepsHalfOfBlocks reports whether at least half of the bytes of before are in blocks that after has too. It returns
// false if before is empty.
func KeepsHalfOfBlocks(before, after merkle.BlockList) bool {
	left, kept := make(map[merkle.Block]int, len(before)), int64(0)
	for _, block := range before {
		left[block]++
	}
	for _, block := range after {
		if left[block]--; left[block] >= 0 {
			kept += int64(block.Size)
		}
	}
	return kept > 0 && 2*kept >= before.Size()
}

// maxValue is the size up to which a text of one word is a value, such as a version number. Any edit replaces that.
const maxValue = 16

// MayReplaceValue reports whether after is a value, and may have replaced one, of which only the size is known.
func MayReplaceValue(size int64, after []byte) bool {
	return size <= maxValue && len(after) > 0 && isValue(bytes.TrimSpace(after))
}

func isValue(text []byte) bool {
	return len(text) <= maxValue && !bytes.ContainsFunc(text, unicode.IsSpace) && bytes.IndexByte(text, 0) < 0
}

// KeepsHalfOfText reports whether the text after has at least half of the bytes of before: at its start, at its end,
// and in whole lines between these. If before has only one line, words count instead.
func KeepsHalfOfText(before, after []byte) bool {
	before, after = bytes.TrimSpace(before), bytes.TrimSpace(after)
	if isValue(before) {
		return true
	}
	parts, size := bytes.Lines, len(before)
	if !bytes.Contains(before, []byte("\n")) {
		parts = bytes.FieldsSeq
	}
	before, after = withoutCommonEnds(before, after)
	if 2*len(before) <= size { // nearly every edit ends here
		return true
	}
	has, lost := make(map[string]int), 0
	for part := range parts(after) {
		has[string(bytes.TrimSpace(part))]++
	}
	for part := range parts(before) {
		trimmed := string(bytes.TrimSpace(part))
		if has[trimmed]--; has[trimmed] < 0 {
			lost += len(part)
		}
	}
	return 2*lost <= size
}

// withoutCommonEnds removes what two texts both begin with, and then what both end with.
func withoutCommonEnds(a, b []byte) ([]byte, []byte) {
	for len(a) > 0 && len(b) > 0 && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	for len(a) > 0 && len(b) > 0 && a[len(a)-1] == b[len(b)-1] {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}
	return a, b
}
