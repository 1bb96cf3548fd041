package metadata

import (
	"slices"
	"strings"
	"testing"
	"time"

	"resonate/internal/engine/disk/fsclock"
	"resonate/internal/folder/index"
	"resonate/internal/test/fixture"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

func TestMatches(t *testing.T) {
	r := Rules{Tick: new(fsclock.Tick), Folder: fixture.New(t).Folder}
	e := &merkle.Entry{Kind: merkle.File, Mode: 0o4755, MTime: 5, Xattrs: []merkle.Xattr{{Name: "user.a"}}}
	for _, row := range []struct {
		name   string
		change func(*index.Disk)
		want   bool
	}{
		{"without setuid", func(d *index.Disk) { d.Mode = 0o755 }, true},
		{"another mode", func(d *index.Disk) { d.Mode = 0o4550 }, false},
		{"another mtime", func(d *index.Disk) { d.MTime++ }, false},
		{"the mtime as NTFS cuts it", func(d *index.Disk) { d.MTime = 0 }, true},
		{"without the attribute", func(d *index.Disk) { d.XattrHash = merkle.Hash{} }, false},
		{"the attribute was refused", func(d *index.Disk) { d.XattrHash, d.Refused = merkle.Hash{}, "user.a\x00" }, true},
	} {
		d := index.Disk{Kind: merkle.File, Mode: e.Mode, MTime: e.MTime, ReadAt: 1, XattrHash: merkle.XattrHash(e.Xattrs)}
		if row.change(&d); r.Matches(d, e) != row.want {
			t.Errorf("%s: got %v, want %v", row.name, !row.want, row.want)
		}
	}
}

// A change on a disk that has refused some attributes must not remove them from the peers. Only a rewrite drops
// capabilities.
func TestCompleteKeepsRefusedAttributes(t *testing.T) {
	f := fixture.New(t)
	r := Rules{Folder: f.Folder, Catalog: f.Catalog, Tick: new(fsclock.Tick)}
	synced := fixture.File("old", merkle.NodeID{1}, 1)
	synced.Xattrs = []merkle.Xattr{{Name: safefs.XattrCapability}, {Name: "user.a"}}
	f.Catalog.PutEntry("f", synced)
	f.Catalog.EnsureRecord("f").SetDisk(index.Disk{Kind: merkle.File, Mode: 0o644, Refused: safefs.XattrCapability + "\x00user.a\x00"})
	for content, want := range map[string][]string{"old": {safefs.XattrCapability, "user.a"}, "new": {"user.a"}} {
		disk := index.Disk{Kind: merkle.File, Mode: 0o644}
		var got []string
		for _, x := range r.Complete("f", &fixture.File(content, merkle.NodeID{2}, 1).Attributes, &disk).Xattrs {
			got = append(got, x.Name)
		}
		if !slices.Equal(got, want) || !slices.Equal(Refused(disk), want) {
			t.Errorf("with the %s content: attributes %q, refused %q; want %q", content, got, Refused(disk), want)
		}
		if cause, _ := Problem(disk); !strings.Contains(cause, "user.a") {
			t.Errorf("the problem is %q, want it to name user.a", cause)
		}
	}
}

// exFAT has other inode numbers after each mount, so only a file's name, date and content show where it was moved.
func TestRenamedDirectoryKeepsModesWithNewInodes(t *testing.T) {
	f := fixture.New(t)
	r := Rules{Folder: f.Folder, Catalog: f.Catalog, Tick: new(fsclock.Tick)}
	synced := fixture.File("key", merkle.NodeID{1}, 1)
	synced.Mode = 0o600
	f.Catalog.PutEntry("old/id", synced)
	f.Catalog.EnsureRecord("old/id").SetDisk(index.Disk{Kind: merkle.File, Mode: 0o644, Inode: 5, Size: 3, MTime: 7})
	r.Left("old/id", time.Now())
	for content, want := range map[string]uint32{"key": 0o600, "new": 0o644} {
		found := fixture.File(content, merkle.NodeID{2}, 1).Attributes
		found.Mode = 0o644
		disk := index.Disk{Kind: merkle.File, Mode: 0o644, Inode: 9, Size: 3, MTime: 7}
		if got := r.Complete("new/id", &found, &disk).Mode; uint32(got) != want || !r.Inherits("new/id", disk) {
			t.Errorf("with the content %q: got mode %o, want %o", content, got, want)
		}
	}
}
