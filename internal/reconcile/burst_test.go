package reconcile

import (
	"strconv"
	"testing"
	"time"
)

// A moment is one query of a guard, in milliseconds since the start. Changes that it releases count as sent.
type moment struct {
	at, last            int // now; when the last change was seen
	deletions, rewrites int
	total               int
	want                Verdict
	again               int // how long to wait, in milliseconds
	then                string
}

// What follows when a guard holds something; else it is asked again.
const (
	held   = "held"
	undone = "undone"
)

func TestGuard(t *testing.T) {
	for _, tt := range []struct {
		name    string
		burst   Burst
		moments []moment
	}{
		{"nothing waits", DefaultBurst, []moment{{0, 0, 0, 0, 10, Go, 0, ""}}},
		{"one rewrite goes at once", DefaultBurst, []moment{{0, 0, 0, 1, 1, Go, 0, ""}}},
		{"one deletion waits for the next one", DefaultBurst, []moment{
			{0, 0, 1, 0, 1000, Postpone, 8, ""},
			{5, 0, 1, 0, 1000, Postpone, 3, ""},
			{8, 0, 1, 0, 1000, Go, 0, ""},
		}},
		{"an eighth of what is too many goes at once", DefaultBurst, []moment{{0, 0, 0, 12, 1000, Go, 0, ""}}},
		{"more wait until it is quiet, then go", DefaultBurst, []moment{
			{0, 0, 0, 13, 1000, Postpone, 60, ""},
			{10, 10, 0, 80, 1000, Postpone, 60, ""},
			{40, 10, 0, 80, 1000, Postpone, 30, ""},
			{70, 10, 0, 80, 1000, Go, 0, ""},
		}},
		{"the limit of files", DefaultBurst, []moment{{100, 0, 100, 0, 150, Go, 0, ""}}},
		{"one above both limits", DefaultBurst, []moment{{100, 0, 101, 0, 150, Hold, 0, ""}}},
		{"deletions and rewrites together", DefaultBurst, []moment{{100, 0, 50, 51, 150, Hold, 0, ""}}},
		{"above the limit of files, a small part of the folder", DefaultBurst, []moment{{100, 0, 5000, 0, 100_000, Go, 0, ""}}},
		{"just half of the folder", DefaultBurst, []moment{{100, 0, 500, 0, 1000, Go, 0, ""}}},
		{"more than half of the folder", DefaultBurst, []moment{{100, 0, 501, 0, 1000, Hold, 0, ""}}},
		{"all of a small folder", DefaultBurst, []moment{{100, 0, 20, 0, 20, Go, 0, ""}}},
		{"too many, still growing: the files may yet turn up elsewhere", DefaultBurst, []moment{
			{0, 0, 600, 0, 1000, Postpone, 60, ""},
			{30, 30, 900, 0, 1000, Postpone, 60, ""},
			{90, 30, 900, 0, 1000, Hold, 0, ""},
		}},
		{"many small portions are one burst", DefaultBurst, []moment{
			{100, 0, 300, 0, 1000, Go, 0, ""},
			{1100, 1000, 200, 0, 700, Go, 0, ""},
			{2100, 2000, 1, 0, 500, Hold, 0, ""},
		}},
		{"portions far apart are none", DefaultBurst, []moment{
			{100, 0, 300, 0, 1000, Go, 0, ""},
			{9100, 9000, 200, 0, 700, Go, 0, ""},
			{10_100, 10_000, 150, 0, 500, Hold, 0, ""},
			{10_101, 10_000, 150, 0, 500, Go, 0, ""},
			{19_100, 19_000, 1, 0, 350, Hold, 0, ""},
			{19_101, 19_000, 1, 0, 350, Go, 0, ""},
		}},
		{"a burst after one that was undone", DefaultBurst, []moment{
			{100, 0, 150, 0, 150, Hold, 0, undone},
			{3100, 3000, 150, 0, 150, Hold, 0, undone},
			{6100, 6000, 0, 150, 150, Hold, 0, undone},
			{9100, 9000, 100, 0, 150, Go, 0, ""},
		}},
		{"a burst that goes on after it was held", DefaultBurst, []moment{
			{100, 0, 120, 0, 200, Hold, 0, held},
			{1100, 1000, 40, 0, 200, Hold, 0, held},
			{12_000, 11_900, 40, 0, 200, Go, 0, ""},
		}},
		{"rewrites in small portions", DefaultBurst, []moment{
			{100, 0, 0, 60, 150, Go, 0, ""},
			{1100, 1000, 0, 40, 150, Go, 0, ""},
			{2100, 2000, 0, 1, 150, Hold, 0, ""},
		}},
		{"the same files rewritten without a pause", DefaultBurst, []moment{
			{0, 0, 0, 20, 1000, Postpone, 60, ""},
			{30, 30, 0, 20, 1000, Postpone, 30, ""},
			{60, 60, 0, 20, 1000, Go, 0, ""},
		}},
		{"other files rewritten without a pause, for as long as a burst is remembered", Burst{Files: 100, Share: 1}, []moment{
			{0, 0, 0, 20, 1000, Postpone, 60, ""},
			{5000, 5000, 0, 50, 1000, Postpone, 60, ""},
			{9999, 9999, 0, 80, 1000, Postpone, 60, ""},
			{10_000, 10_000, 0, 81, 1000, Go, 0, ""},
			{10_010, 10_010, 0, 1, 1000, Postpone, 60, ""},
		}},
		{"off", Burst{}, []moment{{0, 0, 1000, 1000, 1000, Go, 0, ""}}},
		{"the share alone", Burst{Share: 0.1}, []moment{{100, 0, 10, 0, 100, Go, 0, ""}, {20_000, 0, 11, 0, 100, Hold, 0, ""}}},
		{"the number alone", Burst{Files: 10}, []moment{{100, 0, 10, 0, 10_000, Go, 0, ""}, {20_000, 0, 11, 0, 10_000, Hold, 0, ""}}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			begin := time.Date(2026, 3, 4, 5, 6, 7, 0, time.UTC)
			after := func(ms int) time.Time { return begin.Add(time.Duration(ms) * time.Millisecond) }
			g := Guard{Burst: tt.burst}
			n := 0
			holds := map[time.Time]int{}
			for _, m := range tt.moments {
				w := Waiting{Deletions: m.deletions, Rewrites: m.rewrites, Last: after(m.last), Total: m.total}
				for at, files := range holds {
					if g.IsRecentHold(at, after(m.at)) {
						w.Held += files
					}
				}
				verdict, again := g.Judge(w, after(m.at))
				if want := time.Duration(m.again) * time.Millisecond; verdict != m.want || again != want {
					t.Errorf("after %d ms: got verdict %d, again after %v, want %d, %v", m.at, verdict, again, m.want, want)
				}
				switch {
				case m.then == undone:
					clear(holds)
					g.Decided()
				case m.then == held:
					holds[after(m.at)] = m.deletions + m.rewrites
				case verdict == Go:
					files := make([]string, m.deletions+m.rewrites)
					for i := range files {
						files[i] = strconv.Itoa(n)
						n++
					}
					g.Passed(files, after(m.at))
					for _, f := range files[:m.deletions] {
						g.NoteSynced(f, false)
					}
				}
			}
		})
	}
}

// TestOneFileIsNoBurst has a program write the same file over and over, or make it and take it away, in a small folder.
func TestOneFileIsNoBurst(t *testing.T) {
	g := Guard{Burst: DefaultBurst}
	begin := time.Date(2026, 3, 4, 5, 6, 7, 0, time.UTC)
	for i := range 3000 {
		last := begin.Add(time.Duration(i) * 20 * time.Millisecond)
		now := last.Add(burstPause)
		w := Waiting{Deletions: i % 2, Rewrites: 1 - i%2, Last: last, Total: 1}
		if g.Counted("f", now) {
			w.Again = 1
		}
		if verdict, _ := g.Judge(w, now); verdict != Go {
			t.Fatalf("change %d: got verdict %d, want %d", i, verdict, Go)
		}
		g.Passed([]string{"f"}, now)
	}
	if len(g.counted) != 1 || len(g.published) != 1 {
		t.Errorf("it remembers %d files and %d portions, want one", len(g.counted), len(g.published))
	}
}

// TestFleetingFileGoesAtOnce deletes, recreates and deletes a file, like a database's journal. The deletion of another
// file must wait for a possible burst.
func TestFleetingFileGoesAtOnce(t *testing.T) {
	g := Guard{Burst: DefaultBurst}
	now := time.Date(2026, 3, 4, 5, 6, 7, 0, time.UTC)
	deletion := func() (Verdict, time.Duration) {
		w := Waiting{Deletions: 1, Last: now, Total: 10}
		if g.IsRecreated("journal") {
			w.Recreated = 1
		}
		return g.Judge(w, now)
	}
	if verdict, _ := deletion(); verdict != Postpone {
		t.Fatalf("the first deletion: got verdict %d, want %d", verdict, Postpone)
	}
	g.Passed([]string{"journal"}, now)
	g.NoteSynced("journal", false)
	g.NoteSynced("journal", true)
	now = now.Add(time.Second)
	if verdict, _ := deletion(); verdict != Go {
		t.Errorf("the second deletion: got verdict %d, want %d", verdict, Go)
	}
	if verdict, _ := g.Judge(Waiting{Deletions: 2, Recreated: 1, Last: now, Total: 10}, now); verdict != Postpone {
		t.Errorf("another file beside it: got verdict %d, want %d", verdict, Postpone)
	}
	now = now.Add(BurstMemory)
	if g.forget(now); g.IsRecreated("journal") {
		t.Error("it is remembered for good")
	}
}

func TestExcusedChangesDoNotCount(t *testing.T) {
	g, now := Guard{Burst: Burst{Files: 2}}, time.Now()
	g.Passed([]string{"a", "b"}, now)
	one := Waiting{Rewrites: 1, Total: 3}
	if got, _ := g.Judge(one, now); got != Hold {
		t.Fatalf("got verdict %d, want Hold", got)
	}
	g.Discount(map[string]bool{"a": true})
	if got, _ := g.Judge(one, now); got != Go || len(g.Recent()) != 1 {
		t.Errorf("got verdict %d with %q counted, want Go with b", got, g.Recent())
	}
}
