package reread

import (
	"slices"
	"testing"
	"time"
)

func TestReasonsFollowARenameAndEndOneByOne(t *testing.T) {
	q := Queue{boot: newBacklog([]recordedFile{{Path: "old"}})}
	q.AfterTick("old", time.Now())
	q.AfterSync("old")
	q.Move("old", "d/new")
	for _, why := range []Reason{Tick, Boot, FailedSync} {
		if got := q.Below("d", why); !slices.Equal(got, []string{"d/new"}) || !q.Has("d/new", Any) || q.Has("old", Any) {
			t.Errorf("reason %d: got %q, want only the new name", why, got)
		}
		if !q.Remove("d/new", why) || q.Has("d/new", why) || q.Len(why) > 0 {
			t.Errorf("reason %d: it is not removed", why)
		}
	}
}
