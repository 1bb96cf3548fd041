package sim

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"resonate/internal/folder"
	"resonate/internal/test/level"
)

// withRandomWork has users work in three folders while sessions come and go. C has a mode, and its user does the most.
// check gets what C's user has left in a directory without a daemon. Each content begins with the name of its node.
func withRandomWork(t *testing.T, mode string, check func(c *cluster, alone listing)) {
	for seed := range 2 {
		scenario(t, fmt.Sprintf("seed %d\nnode A\nnode B\nnode C mode=%s\nsleep 1s", seed, mode), func(c *cluster) {
			for i := range 200 {
				n := c.nodes[min(rand.N(4), 2)]
				act := drawAct(fmt.Sprint(n.name, i))
				if act(n.dir); n.name == "C" {
					act(c.ledger.mirror)
				}
				if oneIn(25) {
					c.cables[rand.N(3)].cut(upTo(time.Second))
				} else if oneIn(8) {
					time.Sleep(upTo(300 * time.Millisecond))
				}
			}
			c.playFeature("sleep 10s\nA,B,C: status state=in_sync\nsilence")
			check(c, list(c.ledger.mirror))
		})
	}
}

// drawAct draws what a user does in a folder. There are few paths, so users often meet. An act may fail.
func drawAct(content string) func(dir string) {
	path := fmt.Sprint("d", rand.N(3))
	for oneIn(2) {
		path += fmt.Sprint("/e", rand.N(2))
	}
	path += fmt.Sprint("/f", rand.N(4))
	what, to := rand.N(8), fmt.Sprint("d", rand.N(5))
	return func(dir string) {
		switch path := filepath.Join(dir, path); what {
		case 0:
			os.RemoveAll(path)
		case 1:
			os.RemoveAll(filepath.Dir(path))
		case 2:
			os.Rename(filepath.Dir(path), filepath.Join(dir, to))
		case 3:
			os.Chmod(path, 0o600)
		case 4:
			os.RemoveAll(path)
			os.MkdirAll(path, 0o755)
		default:
			os.MkdirAll(filepath.Dir(path), 0o755)
			os.WriteFile(path, []byte(content), 0o644)
		}
	}
}

func (c *cluster) wantEqualFolders() {
	c.awaitSync()
	for _, n := range c.nodes[1:] {
		c.checkEqual(n, c.nodes[0], list(c.nodes[0].dir))
	}
}

// No peer sees the work at a receive-only node, and a revert makes all folders equal.
func TestRandomWorkAtAReceiver(t *testing.T) {
	level.E2E(t)
	withRandomWork(t, "receive", func(c *cluster, _ listing) {
		c.playFeature("A,B: files !*=C* ...")
		c.await("all is reverted", func() bool {
			c.playFeature("C: revert\nsleep 1s")
			return len(c.node("C").status().Held) == 0
		})
		c.wantEqualFolders()
	})
}

// Only its user changes the folder of a send-only node. Without the mode all folders become equal, and its files stay.
func TestRandomWorkAtASender(t *testing.T) {
	level.E2E(t)
	withRandomWork(t, "send", func(c *cluster, alone listing) {
		if paths := list(c.node("C").dir).differences(alone); len(paths) > 0 {
			t.Errorf("the send-only node differs at %q from what its user has left", paths)
		}
		c.playFeature("C: wait\nC: flags mode=both\nC: restart")
		c.wantEqualFolders()
		for _, n := range c.nodes {
			for _, dir := range []string{"", folder.HistoryDir} {
				for _, kept := range list(n.abs(dir)) {
					maps.DeleteFunc(alone, func(_ string, f file) bool { return f.content == kept.content })
				}
			}
		}
		for path, f := range alone {
			if strings.HasPrefix(f.content, "C") {
				t.Errorf("%q, which the send-only node had at %s, is lost", f.content, path)
			}
		}
	})
}
