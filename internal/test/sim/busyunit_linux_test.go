package sim

import (
	"fmt"
	"strings"
	"testing"
)

// A unit changes faster than a round trip takes, and still reaches the peer meanwhile.
func TestBusyUnitDoesNotStarve(t *testing.T) {
	for name, unit := range map[string]struct{ change, arrived string }{
		"repository": {`r/.git/objects/pack/pack-N=N r/.git/refs/heads/main=N`, "r/.git/refs/heads/main=late*"},
		"database":   {`db=SQLite\sformat\s3~N db-wal=N`, "db=*late* db-wal=late*"},
	} {
		t.Run(name, func(t *testing.T) {
			write := func(word string) string { return "A: write " + strings.ReplaceAll(unit.change, "N", word) }
			lines := []string{"cluster lag=50ms", "node A", "node B", write("first"), "rest"}
			for _, half := range []string{"early", "late"} {
				for i := range 30 {
					lines = append(lines, write(fmt.Sprint(half, i)), "sleep 30ms")
				}
			}
			lines = append(lines, "B: now files "+unit.arrived+" ...", "rest")
			report(t, simulate(t, 1, *simLogs, func(c *cluster) { c.playFeature(strings.Join(lines, "\n")) }))
		})
	}
}

func TestWaitForADatabaseCoversItsLog(t *testing.T) {
	for _, waiter := range []string{"A", "B"} {
		lines := []string{"cluster lag=50ms", "node A", "node B", `A: write db=SQLite\sformat\s3~ db-wal=first`, "rest"}
		lines = append(lines, "A: write db-wal=second"+strings.Repeat("-", 1<<20), waiter+": wait db", "B: now files db-wal=second* ...", "rest")
		report(t, simulate(t, 1, *simLogs, func(c *cluster) { c.playFeature(strings.Join(lines, "\n")) }))
	}
}
