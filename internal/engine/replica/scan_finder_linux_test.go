package replica

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"resonate/internal/folder/index"
)

func TestASaveThatReplacesAFileKeepsTheFindersTags(t *testing.T) {
	t.Parallel()
	withXattrs(t)
	const tags = "user.com.apple.metadata:_kMDItemUserTags"
	a, b := startNode(t, "a", tree{"file": "old"}), startNode(t, "b", nil)
	connect(a, b)
	holds(t, tree{"file": "old"}, a, b)
	a.setXattr("file", "user.other", "1")
	a.setXattr("file", tags, "Red")
	until(t, "b has the tag", func() bool { return len(b.entry("file").Xattrs) == 2 })
	sameMeta(t, "file", a, b)

	draft := filepath.Join(t.TempDir(), "draft")
	if err := os.WriteFile(draft, []byte("new"), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(draft, b.path("file")); err != nil {
		t.Fatal(err)
	}
	holds(t, tree{"file": "new"}, a, b)
	if meta := sameMeta(t, "file", a, b); !strings.HasSuffix(meta, " "+tags+`="Red"`) {
		t.Errorf("after the save, the file has %s; want the tag alone", meta)
	}

	b.setXattr("file", tags, "")
	until(t, "the tag is removed", func() bool { return len(a.entry("file").Xattrs) == 0 })
}

func TestTagsThatAnEarlierReleaseIgnoredAreRead(t *testing.T) {
	withXattrs(t)
	n := startNode(t, "n", tree{"file": "content"})
	until(t, "the file is known", func() bool { return n.entry("file") != nil })
	settled(t, n)
	n.end()
	n.setXattr("file", "user.tag", "Red")
	n.tune = func(r *Replica) {
		info, err := r.root.Lstat("file")
		if err != nil {
			t.Error(err)
		}
		// The record looks as if it had been made after the tag was set.
		rec := r.catalog.Record("file")
		rec.CTime, rec.Looked = info.CTime, time.Now().UnixNano()
		r.metadata.Begin(index.Meta{XattrsSince: rec.Looked + 1})
	}
	n.start()
	until(t, "the tag is published", func() bool { return len(n.entry("file").Xattrs) == 1 })
}
