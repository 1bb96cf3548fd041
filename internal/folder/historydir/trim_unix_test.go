//go:build unix

package historydir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"resonate/internal/folder"
)

// du counts the history as du does, but at least inodeBytes for each inode.
func (h testHistory) du() (sum Space) {
	seen := make(map[uint64]bool)
	err := filepath.Walk(filepath.Join(h.root.Name(), folder.HistoryDir), func(_ string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		if st := info.Sys().(*syscall.Stat_t); !seen[st.Ino] {
			seen[st.Ino], sum = true, sum.plus(Space{max(st.Blocks*512, inodeBytes), 1})
		}
		return nil
	})
	if err != nil {
		h.t.Fatal(err)
	}
	return sum
}

func TestHistoryCountsAsDuDoes(t *testing.T) {
	h, now := newTestHistory(t), time.Now()
	for i, p := range []string{"a/b/c/one", "a/b/two", "a/b/three", "d/" + strings.Repeat("n", 255), "e/f"} {
		h.put(p, now.Add(-time.Duration(i+1)*time.Hour), i)
	}
	linked := h.put("linked", now.Add(-time.Minute), 20_000)
	sparse := h.put("sparse", now.Add(-time.Minute), 1)
	if err := errors.Join(os.Link(linked, strings.Replace(linked, "linked~", "again~", 1)), os.Truncate(sparse, 1<<20)); err != nil {
		t.Fatal(err)
	}
	use, err := h.Totals.Measure(h.t.Context())
	if err != nil || use.Space != h.du() || use.Versions != 8 {
		t.Errorf("got %+v, %v, want 8 versions in %+v", use, err, h.du())
	}
	for limit := use.Bytes - 1; len(h.paths()) > 1; limit = h.du().Bytes - 1 {
		if err := h.Trim(t.Context(), now, 0, limit); err != nil || len(h.paths()) > 0 && h.du().Bytes > limit {
			t.Fatalf("got %+v, %v, want at most %d bytes", h.du(), err, limit)
		}
	}
}
