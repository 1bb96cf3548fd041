package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"resonate/cmd/resonate/internal/onepass"
	"resonate/internal/control"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
)

// passReport is what "resonate sync -json" prints.
type passReport struct {
	InSync    bool       `json:"in_sync"` // the pass has succeeded, and no peer that it was done with differs
	Error     string     `json:"error,omitempty"`
	Files     int        `json:"files"`
	Bytes     int64      `json:"bytes"`
	Conflicts int        `json:"conflicts"`
	Peers     []passPeer `json:"peers"`
}

// A passPeer is the result of a pass for one peer.
type passPeer struct {
	Name    string `json:"name"`
	Address string `json:"address"`
	Done    bool   `json:"done"`            // all that can be synced is synced
	InSync  bool   `json:"in_sync"`         // it is done, and neither side reports a difference
	Cause   string `json:"cause,omitempty"` // why it is not done
	control.PassDetails
}

// reportPass prints the result of a pass, and returns the error of the command.
func reportPass(ctx context.Context, c *call, r onepass.Result) error {
	report := passReport{InSync: true, Files: r.Status.Files, Bytes: r.Status.Bytes, Conflicts: r.Status.Conflicts, Peers: []passPeer{}}
	var t tally
	for _, peer := range r.Peers {
		p := passPeer{Name: peer.Name, Address: peer.Address, Done: peer.InSync, Cause: peer.Cause}
		if peer.Details != nil {
			p.PassDetails = *peer.Details
		}
		p.InSync = p.Done && p.differences() == 0
		report.InSync = report.InSync && (p.InSync || peer.Optional)
		report.Peers = append(report.Peers, p)
		t.add(peer.InSync, peer.Optional, "not in sync with "+p.shownName()+": "+display.Text(peer.Cause))
	}
	err := t.err()
	if err != nil && ctx.Err() != nil {
		err = fmt.Errorf("%v: %w", context.Cause(ctx), err)
	}
	if err != nil {
		report.InSync, report.Error = false, err.Error()
	}
	return cmp.Or(err, c.print(report, report.render()))
}

// reportNoPass prints, with -json, that a pass has failed before it had a result. It returns err.
func reportNoPass(c *call, err error) error {
	return cmp.Or(err, c.print(passReport{Error: err.Error(), Peers: []passPeer{}}, ""))
}

func (p passPeer) shownName() string { return display.Text(cmp.Or(p.Name, p.Address, "a peer")) }

// A passSide is one side of a pass, with the words that locate it.
type passSide struct {
	control.PassSide
	where, prefix string
}

// sides returns the sides that have reported.
func (p passPeer) sides() (list []passSide) {
	if p.Here != nil {
		list = append(list, passSide{*p.Here, "here", ""})
	}
	if p.There != nil {
		list = append(list, passSide{*p.There, "there", "on that machine: "})
	}
	return list
}

// differences counts the paths that differ.
func (p passPeer) differences() int {
	paths, more := make(map[string]bool), 0
	for _, side := range p.sides() {
		for _, d := range side.Differences {
			paths[d.Path] = true
		}
		more += side.DifferencesMore
	}
	return len(paths) + more
}

func (r passReport) render() string {
	var b strings.Builder
	for _, p := range r.Peers {
		b.WriteString(p.headline(display.Count(r.Files, "file", "files") + ", " + display.Bytes(r.Bytes)))
		for _, side := range p.sides() {
			if p.Done || p.There != nil { // else the error says that it was not reached
				b.WriteString(side.renderDifferences())
			}
		}
	}
	b.WriteString(r.renderMerges())
	if r.Conflicts > 0 {
		fmt.Fprintf(&b, "%s (see: resonate conflicts)\n", display.Count(r.Conflicts, "conflict", "conflicts"))
	}
	return b.String()
}

// headline sums up the pass with a peer. size is that of the folder.
func (p passPeer) headline(size string) string {
	differ := display.Count(p.differences(), "path differs", "paths differ")
	switch {
	case p.InSync:
		return fmt.Sprintf("in sync with %s: %s%s\n", p.shownName(), size, p.exceptions())
	case p.Done:
		return fmt.Sprintf("synced with %s: %s%s, but %s:\n", p.shownName(), size, p.exceptions(), differ)
	case p.There != nil && p.differences() > 0:
		return fmt.Sprintf("%s from %s:\n", differ, p.shownName())
	}
	return ""
}

// exceptions counts the files that a side leaves out on purpose.
func (p passPeer) exceptions() string {
	var parts []string
	add := func(n int, what string) {
		if n > 0 {
			parts = append(parts, display.Count(n, "file is", "files are")+" "+what)
		}
	}
	for _, side := range p.sides() {
		add(side.NotSelected, "not selected "+side.where)
		add(side.Ignored-side.NotSelected, "ignored "+side.where)
		add(side.NotDownloaded, "not downloaded "+side.where)
	}
	switch {
	case p.Here == nil:
		parts = append(parts, "not checked for files that are left out")
	case p.There == nil:
		parts = append(parts, "the peer has not reported whether it leaves files out")
	case len(parts) == 0:
		return ""
	}
	return " (" + strings.Join(parts, "; ") + ")"
}

func (s passSide) renderDifferences() string {
	var b strings.Builder
	for _, d := range s.Differences {
		fmt.Fprintf(&b, "  %s: %s%s\n", display.Name(d.Path), s.prefix, display.Text(d.Cause))
	}
	if s.DifferencesMore > 0 {
		fmt.Fprintf(&b, "  and %s more %s\n", display.Number(s.DifferencesMore), s.where)
	}
	return b.String()
}

// renderMerges names the merges of all nodes. Each peer's details repeat those of this node.
func (r passReport) renderMerges() string {
	var paths []string
	here, there := 0, 0 // that are not listed
	for _, p := range r.Peers {
		for _, side := range p.sides() {
			for _, m := range side.Merged {
				paths = append(paths, m.Path)
			}
		}
		if p.Here != nil {
			here = max(here, p.Here.MergedMore)
		}
		if p.There != nil {
			there += p.There.MergedMore
		}
	}
	slices.Sort(paths)
	var b strings.Builder
	for _, path := range slices.Compact(paths) {
		fmt.Fprintf(&b, "merged the edits of both sides: %s\n", display.Name(path))
	}
	if here+there > 0 {
		fmt.Fprintf(&b, "merged %s\n", display.Count(here+there, "more file", "more files"))
	}
	return b.String()
}

// A tally turns the results for all peers into the error of the command.
type tally struct {
	done             int
	failed, optional []error
}

// add counts a peer, and returns ok. An optional peer matters only if no other is done.
func (t *tally) add(ok, optional bool, cause string) bool {
	switch {
	case ok:
		t.done++
	case optional:
		t.optional = append(t.optional, errors.New(cause))
	default:
		t.failed = append(t.failed, errors.New(cause))
	}
	return ok
}

func (t *tally) err() error {
	failed := t.failed
	if t.done == 0 {
		failed = append(failed, t.optional...)
	}
	switch {
	case len(failed) > 0:
		return failure.Exit{Code: exitTimeout, Err: errors.Join(failed...)}
	case t.done == 0:
		return errNoPeers
	}
	return nil
}
