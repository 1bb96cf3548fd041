package main

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"path/filepath"
	"time"

	"resonate/cmd/resonate/internal/config"
	"resonate/cmd/resonate/internal/display"
	"resonate/cmd/resonate/internal/failure"
	"resonate/cmd/resonate/internal/locate"
	"resonate/control"
	"resonate/folder"
	"resonate/replica"
)

func auditCommand() command {
	return command{
		name:     "audit",
		operands: "[list] [PATH] [-since T] [-json] | verify",
		verbs:    []string{"list", "verify"},
		short:    "list who changed which files, or verify that log",
		example: `resonate audit report.txt -since 7d
resonate audit verify`,
		long: `Each node keeps its own audit log: local changes, changes received from each peer, and their authors as
the peer reported them. Versions are not signed, so a peer can name any member as the author.

"list" prints the log, or the records about PATH, newest last. "verify" checks the log's hash chain, and reports the
first record that was changed or removed. Both work without a daemon. For a file named list or verify, use "resonate
audit list verify".`,
		paths: true,
		define: func(set *flag.FlagSet, c console) action {
			dir, asJSON := dirFlag(set), jsonFlag(set)
			since := set.String("since", "", "list records newer than this `time`: 2026-01-02T15:04:05Z, \"2026-01-02 15:04\" in local time, or 2h for two hours ago")
			return func(ctx context.Context, operands []string) error {
				a := auditCall{console: c, asJSON: *asJSON}
				verb := "list"
				if len(operands) > 0 && (operands[0] == "list" || operands[0] == "verify") {
					verb, operands = operands[0], operands[1:]
				}
				var err error
				if a.query.Since, err = config.ParseTime(*since, time.Now()); err != nil {
					return failure.Usage{Command: "audit", Cause: fmt.Sprintf("invalid value %q for -since: %v", *since, err)}
				}
				switch {
				case verb == "verify" && (len(operands) > 0 || *since != ""):
					return failure.Usage{Command: "audit", Cause: "verify checks the whole log: it takes no path and no -since"}
				case len(operands) > 1:
					return failure.Usage{Command: "audit", Cause: "one path at most"}
				}
				top, err := locate.Folder(*dir)
				if err != nil {
					return err
				}
				if a.query.Path, err = optionalPath(top, operands); err != nil {
					return err
				}
				if a.state, err = a.findState(ctx, top); err != nil {
					return err
				}
				if verb == "verify" {
					return a.verify()
				}
				return a.list()
			}
		},
	}
}

// auditCall is one call of audit.
type auditCall struct {
	console
	asJSON bool
	query  replica.AuditQuery
	state  string // the node's state directory
}

// findState returns the state directory of the folder's node. It asks a running daemon, which also flushes its log.
func (a *auditCall) findState(ctx context.Context, top string) (string, error) {
	client, err := locate.Dial(ctx, top)
	if errors.Is(err, control.ErrNoDaemon) && locate.HasMarker(top) {
		h, err := config.FindHomes(a.Env)
		if err != nil {
			return "", err
		}
		return folder.StateOf(top, h.State)
	}
	if err != nil {
		return "", err
	}
	defer client.Close()
	p, err := client.Audit(ctx)
	if err == nil && p.Unwritten > 0 {
		fmt.Fprintf(a.Err, "resonate: %s could not be written yet: %s\n", display.Count(p.Unwritten, "record", "records"), display.Text(p.Cause))
	}
	return p.State, err
}

// list prints records. It reports a broken chain as an error after the last one.
func (a *auditCall) list() error {
	out := bufio.NewWriter(a.Out)
	list := jsonList{w: out}
	count, self := 0, filepath.Base(a.state)
	v, err := replica.ReadAudit(a.state, a.query, func(rec control.Audited) error {
		count++
		if a.asJSON {
			return list.add(rec)
		}
		_, err := out.WriteString(renderAudited(rec, self, time.Local))
		return err
	})
	switch {
	case errors.Is(err, control.ErrNotFound):
		return failure.New("", err, "")
	case err != nil:
		return errors.Join(out.Flush(), err)
	case a.asJSON:
		err = list.end()
	case count == 0:
		_, err = out.WriteString("no audit records\n")
	}
	if err = errors.Join(err, out.Flush()); err != nil {
		return err
	}
	return brokenError(a.state, v)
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

func (a *auditCall) verify() error {
	v, err := replica.ReadAudit(a.state, replica.AuditQuery{}, func(control.Audited) error { return nil })
	if errors.Is(err, control.ErrNotFound) {
		return failure.New("", err, "")
	}
	if err != nil {
		return err
	}
	if a.asJSON {
		j := verdict{First: v.First, Last: v.Last, Head: v.Head.String(), Torn: v.Torn}
		if b := v.Broken; b != nil {
			j.Broken = &brokenLink{b.File, b.Record, b.Cause}
		}
		if err := printJSON(a.Out, j); err != nil {
			return err
		}
		return brokenError(a.state, v)
	}
	if v.Broken == nil {
		if _, err := fmt.Fprint(a.Out, renderVerdict(v)); err != nil {
			return err
		}
	}
	return brokenError(a.state, v)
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
	return failure.New("audit", v.Broken, "later records cannot be trusted: keep a copy of "+display.ShellWord(filepath.Join(state, "audit"))+
		" for investigation, and compare it with the audit logs of other members")
}
