package main

import (
	"fmt"
	"strings"
	"time"

	"resonate/cmd/resonate/internal/display"
	"resonate/control"
)

// renderAudited formats an audit record as one line, with times in the given zone. self is the full ID of the log's
// node.
func renderAudited(a control.Audited, self string, zone *time.Location) string {
	parts := []string{}
	add := func(format string, args ...any) { parts = append(parts, display.Text(fmt.Sprintf(format, args...))) }
	if a.Broken {
		add("NOT AS IT WAS WRITTEN")
	}
	if a.From != "" {
		add("moved from %s", display.Name(a.From))
	}
	if a.Count > 0 && a.Path != "" {
		add("including its contents, %s", display.Count(a.Count, "entry", "entries"))
	}
	switch {
	case strings.HasPrefix(a.Kind, "lock-"):
		add("%s", describeLock(a))
	case a.Copy != "":
		add("the version by %s is kept as %s", nodeShown(a.Author, self), display.Name(a.Copy))
		if a.Peer != nil {
			add("the conflicting version came from %s", nodeShown(a.Peer, self))
		}
	case a.Kind == "published" && a.Peer != nil:
		add("caused by an update from %s", nodeShown(a.Peer, self))
	case a.Kind == "applied" || a.Kind == "recovered":
		add("%s", describeOrigin(a, self))
	case a.Kind == "behind":
		add("%s has seen a change by this node from %s, later than any that this node remembers",
			nodeShown(a.Peer, self), time.UnixMicro(int64(a.Stamp)).In(zone).Format(keptTime))
	case a.Kind == "dropped":
		add("all records up to %s, because of the age or size limit", display.Number(a.Count))
	case a.Kind == "lost":
		add("%s", display.Count(a.Count, "record", "records"))
	}
	if a.Cause != "" {
		add("%s", a.Cause)
	}
	what, name := a.What, a.Path
	if a.Name != "" {
		name = a.Name
	}
	if name != "" {
		name = display.Name(name)
	}
	line := fmt.Sprintf("%s  %-13s  %-9s  %s", a.Time.In(zone).Format(keptTime), a.Kind, what, name)
	if len(parts) > 0 {
		line = strings.TrimRight(line, " ") + "  (" + strings.Join(parts, "; ") + ")"
	}
	return strings.TrimRight(line, " ") + "\n"
}

// describeOrigin names the sender and the author of a version, if they are known.
func describeOrigin(a control.Audited, self string) string {
	author := nodeShown(a.Author, self)
	switch {
	case a.Kind == "recovered":
		return "found after a crash; made by " + author + ", as reported"
	case a.Peer == nil:
		return "made by " + author + ", as reported"
	case a.Author == nil || a.Author.ID == a.Peer.ID:
		return "from " + nodeShown(a.Peer, self) + ", its author"
	}
	from := "from " + nodeShown(a.Peer, self) + ", who says that " + author + " made it"
	switch a.Claim {
	case "never made":
		return from + ": IT DID NOT"
	case "not known":
		return from + ", possibly before its last restart"
	}
	return from
}

// describeLock names the holder of a lock.
func describeLock(a control.Audited) string {
	text := a.Mode + ", held by " + nodeShown(a.Author, "")
	if a.Peer != nil {
		text += ", because of " + nodeShown(a.Peer, "")
	}
	return text
}

// nodeShown formats a node's name.
func nodeShown(n *control.NodeName, self string) string {
	switch {
	case n == nil:
		return "an unknown node"
	case n.ID == self:
		return "this node"
	}
	short := n.ID[:min(len(n.ID), 7)]
	if n.Name == "" {
		return short
	}
	return display.Text(n.Name) + " (" + short + ")"
}
