package main

import (
	"fmt"

	"resonate/cmd/resonate/internal/display"
	"resonate/control"
)

// siteLines lists the sites and their representatives.
func siteLines(s control.Status) (lines []string) {
	for _, site := range s.Sites {
		by := "nobody yet"
		if len(site.By) > 0 {
			by = ""
		}
		for i, id := range site.By {
			if i > 0 {
				by += ", "
			}
			by += representative(s, id)
		}
		lines = append(lines, fmt.Sprintf("%s (%s), represented by %s", display.Text(site.Name), display.Count(site.Nodes, "node", "nodes"), by))
	}
	return lines
}

// representative formats the name of a site's representative.
func representative(s control.Status, id string) string {
	if id == s.NodeID {
		return "this node"
	}
	for _, p := range s.Peers {
		if p.ID == id && p.Name != "" {
			return display.Text(p.Name)
		}
	}
	return display.Text(id)
}
