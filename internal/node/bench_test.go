package node

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

// BenchmarkEdit measures the time until a write in one folder is visible in the other: without locks, with them, and
// with alternating edits that each need the other's lock. It reports the median and the 95th percentile in
// microseconds.
func BenchmarkEdit(b *testing.B) {
	b.Run("lockless", func(b *testing.B) { benchmarkEdit(b, true, false) })
	b.Run("locks", func(b *testing.B) { benchmarkEdit(b, false, false) })
	b.Run("turns", func(b *testing.B) { benchmarkEdit(b, false, true) })
}

func benchmarkEdit(b *testing.B, lockless, turns bool) {
	one, two := prepareMachine(b, "a", map[string]string{"f": "base"}), prepareMachine(b, "b", nil)
	one.lockless, two.lockless = lockless, lockless
	one.start()
	two.start()
	two.joins(one)
	settled(b, one, two)
	if !lockless {
		lockable(b, one, two)
	}
	var took []time.Duration
	for i := 0; b.Loop(); i++ {
		from, to := one, two
		if turns && i%2 == 1 {
			from, to = two, one
		}
		want := fmt.Sprint(i)
		begun := time.Now()
		from.write("f", want)
		for at := filepath.Join(to.dir, "f"); ; time.Sleep(50 * time.Microsecond) {
			if got, _ := os.ReadFile(at); string(got) == want {
				break
			}
		}
		took = append(took, time.Since(begun))
		b.StopTimer()
		time.Sleep(20 * time.Millisecond) // users are slower than this, and roots are exchanged meanwhile
		b.StartTimer()
	}
	slices.Sort(took)
	b.ReportMetric(float64(took[len(took)/2].Microseconds()), "p50-µs")
	b.ReportMetric(float64(took[len(took)*95/100].Microseconds()), "p95-µs")
}
