package leakguard

import (
	"testing"
	"time"

	"resonate/merkle"
)

// create notes a regular file that is written now.
func (r *rig) create(path string, inode uint64) *Wait {
	r.file.CTime = r.now.UnixNano()
	return r.Note(NewPath{Path: path, IsFile: true, Inode: inode, MTime: r.now, CTime: r.now}, r.now)
}

func TestHowLongAPossibleCopyWaits(t *testing.T) {
	for _, row := range []struct {
		name, path    string
		open, written time.Duration // for how long
		urgent        bool
		want          time.Duration
	}{
		{name: "a closed file", path: "synced/.env.tmp", want: closedFor},
		{name: "while a user waits", path: "synced/.env.tmp", urgent: true, want: quiet},
		{name: "one that is closed just before a survey", path: "synced/.env.tmp", open: 2 * time.Second, want: 2*time.Second + closedFor},
		{name: "one that is appended to", path: "synced/.env.tmp", written: time.Second, want: time.Second + closedFor},
		{name: "a log", path: "synced/.env.tmp", open: time.Hour, want: longest},
		{name: "a synced file", path: "synced/.env.example"},
		{name: "its journal", path: "synced/.env.example-journal", open: time.Hour},
		{name: "beside no ignored file", path: "note", open: time.Hour},
	} {
		r := newRig()
		r.Tree.Put("synced/.env.example", &merkle.Entry{Kind: merkle.File})
		r.file.Open = row.open > 0
		began, w := r.now, r.create(row.path, 1)
		if row.urgent {
			r.Prioritize("", r.now)
		}
		got := r.until(w, func() {
			if r.file.Open = r.now.Sub(began) < row.open; r.now.Sub(began) < row.written {
				r.file.CTime = r.now.UnixNano()
			}
		})
		if got != row.want {
			t.Errorf("%s: waits for %v, want %v", row.name, got, row.want)
		}
	}
}

func TestEachCopyUnderOneNameWaits(t *testing.T) {
	for _, seenGone := range []bool{false, true} {
		r, inode := newRig(), uint64(1)
		for began := r.now; r.now.Sub(began) < 2*longest; r.now = r.now.Add(100 * time.Millisecond) {
			if seenGone { // the next file may get the same inode
				r.NoteGone("synced/.env.tmp", r.now)
			} else {
				inode++
			}
			w := r.create("synced/.env.tmp", inode)
			if r.SurveyDue(r.now); !w.On() {
				t.Fatalf("seen gone %t: the copy after %v does not wait", seenGone, r.now.Sub(began))
			}
		}
	}
}
