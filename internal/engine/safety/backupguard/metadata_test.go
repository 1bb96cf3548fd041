package backupguard

import (
	"testing"
	"time"

	"resonate/internal/folder/index"
	"resonate/merkle"
)

func TestWhatACopyLosesIsNoEdit(t *testing.T) {
	const second, exact, later = int64(time.Minute), int64(time.Minute + 123456789), int64(time.Hour + 1)
	var (
		cpA = index.Mismatch{Kind: index.Together, Restored: later}
		tar = index.Mismatch{Kind: index.NewDisk, Restored: later, Rounded: true}
		cpR = index.Mismatch{Kind: index.NewDisk, Restored: index.Undated}
		tag = []merkle.Xattr{{Name: "user.tag", Value: []byte("1")}}
	)
	synced := &merkle.Entry{Kind: merkle.File, Mode: 0o664, MTime: exact, Xattrs: tag}
	for _, row := range []struct {
		name     string
		mismatch index.Mismatch
		mode     uint32
		mtime    int64
		xattrs   []merkle.Xattr
		inPlace  bool
		want     Verdict
	}{
		{"tar", tar, 0o644, second, nil, false, RepairMetadata},
		{"tar --overwrite", tar, 0o664, second, tag, true, RepairMetadata},
		{"tar with the umask 077, or a chmod", tar, 0o600, second, nil, false, Unclear},
		{"tar and chmod +x", tar, 0o775, second, nil, false, Edit},
		{"tar and touch", tar, 0o664, later, nil, false, Edit},
		{"cp -r", cpR, 0o644, later, nil, false, RepairMetadata},
		{"rsync -a", cpA, 0o664, exact, nil, false, RepairMetadata},
		{"cp -a with a umask, or a chmod", cpA, 0o644, exact, tag, false, Unclear},
		{"cp -a and chmod 600", cpA, 0o600, exact, tag, false, Edit},
		{"cp -a and a new attribute", cpA, 0o664, exact, []merkle.Xattr{{Name: "user.other"}}, false, Edit},
		{"chmod -R", cpA, 0o644, exact, tag, true, Edit},
	} {
		have := &merkle.Attributes{Kind: merkle.File, Mode: row.mode, MTime: row.mtime, Xattrs: row.xattrs}
		if got := Judge(row.mismatch, Difference{Synced: synced, Have: have, Created: !row.inPlace}); got != row.want {
			t.Errorf("%s: got verdict %d, want %d", row.name, got, row.want)
		}
	}
}
