package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/internal/daemon/config"
	"resonate/internal/engine/replica"
	"resonate/internal/folder"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
)

func auditCommand() command {
	return command{
		name:     "audit",
		operands: "[list] [PATH] [-since T] [-json] | verify",
		verbs:    []string{"list", "verify"},
		short:    "list who changed which files, or verify that log",
		page:     "events",
		example:  "resonate audit report.txt -since 7d",
		long:     `Each machine keeps its own log. "verify" reports the first record that was altered or removed.`,
		takes:    dirFromPaths,
		part:     always(meansFolder),
		define: func(set *flag.FlagSet, c *call) action {
			c.folderFlags(set)
			since := set.String("since", "", "list the records since this `time`")
			return func(ctx context.Context, operands []string) error {
				verb, operands := c.verb(operands)
				from, err := c.parseTime("since", *since)
				switch {
				case err != nil:
					return err
				case verb == "verify" && (len(operands) > 0 || *since != ""):
					return c.usage("verify checks the whole log: it takes no path and no -since")
				case len(operands) > 1:
					return c.usage("one path at most")
				}
				q := replica.AuditQuery{Since: from}
				if err = c.findFolder(); err == nil && len(operands) == 1 {
					q.Path, err = locate.Path(c.dir, operands[0])
				}
				if err != nil {
					return err
				}
				state, err := findState(ctx, c)
				if err != nil {
					return err
				}
				if verb == "verify" {
					return verifyAudit(c, state)
				}
				return listAudit(c, state, q)
			}
		},
	}
}

// findState returns the state directory of the folder's node. It asks a running daemon, which also flushes its log.
func findState(ctx context.Context, c *call) (string, error) {
	client, err := locate.Dial(ctx, c.dir)
	if errors.Is(err, control.ErrNoDaemon) && locate.HasMarker(c.dir) {
		h, err := config.FindHomes(c.Env)
		if err != nil {
			return "", err
		}
		return folder.StateOf(c.dir, h.State)
	}
	if err != nil {
		return "", err
	}
	defer client.Close()
	p, err := control.FlushAudit(ctx, client)
	if err == nil && p.Unwritten > 0 {
		fmt.Fprintf(c.Err, "resonate: %s could not be written yet: %s\n", display.Count(p.Unwritten, "record", "records"), display.Text(p.Cause))
	}
	return p.State, err
}

// listAudit prints records. It reports a broken chain as an error after the last one.
func listAudit(c *call, state string, q replica.AuditQuery) error {
	out := bufio.NewWriter(c.Out)
	list := jsonList{w: out}
	count, self := 0, filepath.Base(state)
	v, err := replica.ReadAudit(state, q, func(rec control.Audited) error {
		count++
		if c.asJSON {
			return list.add(rec)
		}
		_, err := out.WriteString(renderAudited(rec, self, time.Local))
		return err
	})
	switch {
	case err != nil:
		return errors.Join(out.Flush(), err)
	case c.asJSON:
		err = list.end()
	case count == 0:
		_, err = out.WriteString("no audit records\n")
	}
	if err = errors.Join(err, out.Flush()); err != nil {
		return err
	}
	return brokenError(state, v)
}

// verdict is what "resonate audit verify -json" prints.
type verdict struct {
	First  uint64      `json:"first"`
	Last   uint64      `json:"last"`
	Head   string      `json:"head"`
	Torn   int64       `json:"torn_bytes"`
	Broken *brokenLink `json:"broken,omitempty"`
}

type brokenLink struct {
	File   string `json:"file"`
	Record uint64 `json:"record"`
	Cause  string `json:"cause"`
}

func verifyAudit(c *call, state string) error {
	v, err := replica.ReadAudit(state, replica.AuditQuery{}, func(control.Audited) error { return nil })
	if err != nil {
		return err
	}
	j := verdict{First: v.First, Last: v.Last, Head: v.Head.String(), Torn: v.Torn}
	if b := v.Broken; b != nil {
		j.Broken = &brokenLink{b.File, b.Record, b.Cause}
		return cmp.Or(c.print(j, ""), brokenError(state, v))
	}
	return c.print(j, renderVerdict(v))
}

// renderVerdict formats the result for an intact log.
func renderVerdict(v replica.AuditVerdict) string {
	text := "no audit records\n"
	if v.Last > 0 {
		text = fmt.Sprintf("records %s to %s are intact\nhead %s\n", display.Number(v.First), display.Number(v.Last), v.Head)
	}
	if v.Torn > 0 {
		text += fmt.Sprintf("the last %s are an incomplete record: it is being written, or a crash interrupted it\n", display.Bytes(v.Torn))
	}
	return text
}

// brokenError returns an error if the log's chain is broken, and otherwise nil.
func brokenError(state string, v replica.AuditVerdict) error {
	if v.Broken == nil {
		return nil
	}
	return failure.New("audit", v.Broken, "later records cannot be trusted: keep a copy of "+display.ShellPath(filepath.Join(state, "audit"))+
		" for investigation, and compare it with the audit logs of other members")
}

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
	case a.Device != "":
		add("by %s", a.Device)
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
	if a.Equal {
		a.Kind = "equal"
	}
	name := cmp.Or(a.Name, a.Path)
	if name != "" {
		name = display.Name(name)
	}
	line := fmt.Sprintf("%s  %-13s  %-9s  %s", a.Time.In(zone).Format(keptTime), a.Kind, a.What, name)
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
