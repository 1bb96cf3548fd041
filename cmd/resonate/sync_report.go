package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"resonate/cmd/resonate/internal/display"
	"resonate/cmd/resonate/internal/failure"
	"resonate/cmd/resonate/internal/onepass"
)

// reportPass prints the result of a pass, and returns the error of the command.
func reportPass(ctx context.Context, c *call, r onepass.Result) error {
	var t tally
	for _, peer := range r.Peers {
		name := display.Text(cmp.Or(peer.Name, peer.Address, "a peer"))
		if t.add(peer.InSync, peer.Optional, "not in sync with "+name+": "+peer.Cause) {
			fmt.Fprintf(c.Out, "in sync with %s: %s, %s\n", name, display.Count(r.Status.Files, "file", "files"), display.Bytes(r.Status.Bytes))
		}
	}
	if n := r.Status.Conflicts; n > 0 {
		fmt.Fprintf(c.Out, "%s (see: resonate conflicts)\n", display.Count(n, "conflict", "conflicts"))
	}
	err := t.err()
	if err != nil && ctx.Err() != nil {
		err = fmt.Errorf("%v: %w", context.Cause(ctx), err)
	}
	return err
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
