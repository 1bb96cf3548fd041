package deletionorder

import (
	"testing"
	"time"
)

func TestLinkWaitsOnlyForEarlierEntriesOfItsTarget(t *testing.T) {
	for _, row := range []struct {
		before, after, blocked, want string
	}{
		{before: "releases/2/index.php", want: "releases/2/index.php"},
		{before: "releases/2", want: "releases/2"},
		{before: "releases", want: "releases"},
		{before: "releases/20/index.php"},
		{before: "film"},
		{before: "film", after: "releases/2/cache"},
		{before: "releases/2/index.php", blocked: "releases/2/index.php"},
	} {
		q, resumed := NewQueue(), false
		release := func() {
			q.Release(func(string) bool { return true }, func(string) { t.Error("a link was released as a deletion") })
			q.ReleaseLinks(func(_, file string) bool { return file != row.blocked }, func(string) { resumed = true })
		}
		q.AddFile(row.before, "", 0)
		q.AddLink("current", "releases/2")
		if release(); resumed {
			t.Fatalf("%+v: the link was released before it was placed", row)
		}
		if q.Place(time.Now()); row.after != "" {
			q.AddFile(row.after, "", 1)
		}
		release()
		if got, _ := q.Awaited("current"); got != row.want || resumed != (row.want == "") {
			t.Errorf("%+v: the link waits for %q, and resumed is %v", row, got, resumed)
		}
		q.RemoveFile(row.before, true)
		if release(); !resumed {
			t.Errorf("%+v: the link still waits after the file has arrived", row)
		}
	}
}
