package main

import (
	"errors"
	"fmt"
	"strings"
	"unicode"

	"resonate/control"
)

// siteName is a flag's value: what people call a place.
type siteName string

func (s *siteName) String() string { return string(*s) }

// maxSite is how many bytes the name of a site has at most.
const maxSite = 64

func (s *siteName) Set(name string) error {
	odd := func(r rune) bool { return !unicode.IsGraphic(r) || unicode.IsSpace(r) || r == unicode.ReplacementChar }
	if len(name) > maxSite || strings.ContainsFunc(name, odd) {
		return fmt.Errorf("want a name without spaces, of at most %d bytes", maxSite)
	}
	if name == "" {
		return errors.New("want a name, such as berlin")
	}
	*s = siteName(name)
	return nil
}

// siteLines tells which sites there are, and who represents them.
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
		lines = append(lines, fmt.Sprintf("%s (%s), represented by %s", harmless(site.Name), formatCount(site.Nodes, "node", "nodes"), by))
	}
	return lines
}

// representative names a node by what a person knows of it.
func representative(s control.Status, id string) string {
	if id == s.NodeID {
		return "this node"
	}
	for _, p := range s.Peers {
		if p.ID == id && p.Name != "" {
			return harmless(p.Name)
		}
	}
	return harmless(id)
}
