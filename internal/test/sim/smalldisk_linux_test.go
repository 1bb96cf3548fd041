package sim

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

func TestSmallFilesThatDoNotFitAreNotSent(t *testing.T) {
	const room = 1 << 20
	scenario(t, "node A\nnode B\nsleep 2s", func(c *cluster) {
		a, b := c.nodes[0], c.nodes[1]
		b.disk.SetFree(room)
		c.play("B: stop 5s")
		for i := range 10 * room / 30000 {
			data := make([]byte, 30000)
			_, _ = rand.NewChaCha8([32]byte{byte(i), byte(i >> 8)}).Read(data)
			a.write(fmt.Sprint("f", i), string(data))
		}
		c.play("sleep 15s")
		if sent, full := a.status().BytesSent, b.status().NoRoom; sent < room/2 || sent > room*12/10 || full.Files == 0 {
			t.Errorf("%d bytes were sent to a disk with room for %d, which reports %+v", sent, room, full)
		}
		b.disk.SetFree(1 << 30)
	})
}
