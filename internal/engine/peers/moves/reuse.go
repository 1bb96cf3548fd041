package moves

import (
	"bytes"
	"slices"
	"time"
	"unicode"

	"resonate/internal/reconcile"
	"resonate/merkle"
)

// This file has the tests that distinguish a new file from a save of the previous file of the same name. The difference
// matters if a peer has renamed the previous file: a save follows that rename, and a new file does not.
// replica/publish_created.go applies the tests.

// IsReuse reports whether a file that appears at the path of a tombstone is a new file. After a deletion it always is.
// After a rename it may be a save by way of a backup name, or the renamed file itself. It then counts as new only if
// this node made the rename, and the file was created more than saveTime later. born returns the file's birth time in
// nanoseconds since 1970, or 0 if the file system has none.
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

// maxValue is the size up to which a text of one word counts as a value, such as a version number. An edit replaces all
// of a value, so a new value is no sign of another file.
const maxValue = 16

// MayReplaceValue reports whether the text after is a value, and the previous content, of which only the size is known,
// may have been one too.
func MayReplaceValue(size int64, after []byte) bool {
	return size <= maxValue && len(after) > 0 && isValue(bytes.TrimSpace(after))
}

func isValue(text []byte) bool {
	return len(text) <= maxValue && !bytes.ContainsFunc(text, unicode.IsSpace) && bytes.IndexByte(text, 0) < 0
}

// KeepsHalfOfText reports whether the text after keeps at least half of the bytes of before. Their common prefix and
// suffix count as kept, and so do the lines in between that both have. If before has only one line, words are compared
// instead of lines.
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
	if 2*len(before) <= size { // Nearly every edit returns here.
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
