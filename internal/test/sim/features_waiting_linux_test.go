package sim

import "resonate/internal/folder"

func init() {
	views["waiting"] = func(n *node, _ string) []string { return n.entries(list(n.abs(folder.StateDir + "/waiting"))) }
}
