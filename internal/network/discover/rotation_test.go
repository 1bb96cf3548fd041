package discover

import (
	"slices"
	"testing"
	"time"
)

func TestBothMachinesSearchWithTheSameFewFolders(t *testing.T) {
	searching := func(turns *rotation, own, other byte, now time.Time) (due []byte) {
		for range 2 { // after the first round, all folders are known
			due = nil
			for i := range byte(50) {
				if turns.due(Key{own, i * own}, []Contact{{Key: Key{other, i * other}, Machine: "m"}}, now) {
					due = append(due, i)
				}
			}
		}
		return due
	}
	var here, there rotation
	now := time.Unix(1_800_000_000, 0)
	first := searching(&here, 1, 2, now)
	if theirs := searching(&there, 2, 1, now); len(first) != maxSearchers || !slices.Equal(first, theirs) {
		t.Errorf("got the folders %v here, and %v there", first, theirs)
	}
	if slices.Equal(first, searching(&here, 1, 2, now.Add(time.Minute))) {
		t.Errorf("still %v after a minute", first)
	}
	here.due(Key{9}, []Contact{{Machine: "m", Answers: true}}, now)
	if got := searching(&here, 1, 2, now); got != nil {
		t.Errorf("%v search for a machine that answers", got)
	}
}
