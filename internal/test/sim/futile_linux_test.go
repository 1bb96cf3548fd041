package sim

import (
	"testing"

	"resonate/pkg/fs/safefs"
)

// TestVersionThatKeepsFailing has a disk on which each swap seems to meet another file.
func TestVersionThatKeepsFailing(t *testing.T) {
	scenario(t, "node A\nnode B\nA: create f w1\nagree", func(c *cluster) {
		b := c.node("B")
		b.fault = func(l safefs.Label) error {
			if l == "apply.swap" {
				return safefs.ErrOtherInode
			}
			return nil
		}
		c.playFeature("A: write f=new\nB: problems f=*keeps_failing*")
		b.fault = nil
		c.playFeature("rest\nB: files f=new\nB: problems")
	})
}
