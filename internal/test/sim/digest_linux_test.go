package sim

import (
	"strings"
	"testing"
	"time"
)

// Each fsync of a transaction in a mount waits for this.
func TestJournalArrivesWithoutRoundTrip(t *testing.T) {
	const lag = 100 * time.Millisecond
	scenario(t, "cluster lag=100ms\nnode A\nnode B\nagree", func(c *cluster) {
		a, b := c.nodes[0], c.nodes[1]
		a.write("db", "SQLite format 3\x00"+strings.Repeat("x", 512-16))
		a.write("db-wal", "old")
		a.write("text", "old")
		took := func(path string) time.Duration {
			c.awaitSync()
			begun := time.Now()
			a.write(path, "new")
			c.awaitFile(path, "new", b)
			return time.Since(begun)
		}
		if text, journal := took("text"), took("db-wal"); journal >= text+lag {
			t.Errorf("a journal took %v, and another file %v; want no further round trip", journal, text)
		}
	})
}
