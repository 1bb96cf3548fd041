package main

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"resonate/internal/control"
	"resonate/internal/daemon/config"
	"resonate/internal/folder"
	"resonate/internal/network/remotesetup"
	"resonate/internal/node"
	"resonate/internal/ui/display"
)

// heldScript runs "resonate held" in the folder on another machine. Its arguments are the verb and the paths. Its
// output follows heldWord, and whatever the login prints.
const (
	heldWord   = "resonate-held"
	heldScript = `cd -- "$1" || exit; verb=$2; shift 2; echo ` + heldWord + `; exec resonate held "$verb" -json -- "$@"`
)

// heldOnDisposables applies a verb of held to the disposable peers of the folder c.dir, where nobody sits who could. It
// returns the changes that were held at and below the paths. A peer that cannot be asked gets a warning.
func (c *call) heldOnDisposables(ctx context.Context, verb string, paths []string) (all []control.Held, _ error) {
	h, err := config.FindHomes(c.Env)
	if err != nil {
		return nil, nil // there is no state that could name any
	}
	o, err := c.newHandover(c.dir, h, c.Env, nil)
	if err != nil || o.settings.Ways == nil {
		return nil, err
	}
	contacts, err := node.ReadContacts(folder.LastState(c.dir, h.State), h.Config)
	if err != nil {
		return nil, err
	}
	for _, addr := range slices.Sorted(maps.Keys(o.settings.Ways)) {
		if m, met := contacts.Member(contacts.Met(addr)); !o.settings.Ways[addr].Disposable || !met || m.Forgotten {
			continue
		}
		held, err := listHeldAt(o.context(ctx), addr)
		if err != nil {
			c.warn(fmt.Sprintf("cannot list the changes that are held on %s: %s", display.Name(addr), display.Text(err.Error())))
		}
		if held = heldBelow(held, paths); len(held) > 0 && verb != "list" {
			args := []string{verb}
			for _, path := range paths {
				args = append(args, "./"+path)
			}
			if _, err := remotesetup.Run(o.context(ctx), addr, heldScript, args...); err != nil {
				return nil, fmt.Errorf("%s the changes on %s: %w", verb, display.Name(addr), err)
			}
		}
		for _, one := range held {
			one.Cause = "on " + addr + ": " + one.Cause
			all = append(all, one)
		}
	}
	return all, nil
}

func listHeldAt(ctx context.Context, addr string) (held []control.Held, _ error) {
	out, err := remotesetup.Run(ctx, addr, heldScript, "list")
	if err == nil {
		_, out, _ = strings.Cut(out, heldWord+"\n")
		err = json.Unmarshal([]byte(out), &held)
	}
	return held, err
}
