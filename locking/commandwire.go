package locking

import "resonate/pkg/encoding/wire"

// This file has the wire format of the commands in command.go. The field numbers are stored in logs, and must not
// change.

func (c *Open) kind() commandKind    { return kindOpen }
func (c *Close) kind() commandKind   { return kindClose }
func (c *Acquire) kind() commandKind { return kindAcquire }
func (c *End) kind() commandKind     { return kindEnd }
func (c *Narrow) kind() commandKind  { return kindNarrow }
func (c *Age) kind() commandKind     { return kindAge }
func (c *Raise) kind() commandKind   { return kindRaise }
func (c *Extend) kind() commandKind  { return kindExtend }

func (c *Open) fields(w *wire.Codec) {
	wire.Array(w, 1, c.Request[:])
	wire.Array(w, 2, c.Node[:])
	wire.String(w, 3, &c.Host)
	durationField(w, 4, &c.Length)
}

func (c *Close) fields(w *wire.Codec) {
	wire.Always(w, 1, c.Session.fields)
	wire.Uint(w, 2, &c.Cause)
}

func (c *Acquire) fields(w *wire.Codec) {
	wire.Array(w, 1, c.Request[:])
	wire.Always(w, 2, c.Session.fields)
	wire.Uint(w, 3, &c.Mode)
	wire.Uint(w, 4, &c.Permits)
	wire.Bool(w, 5, &c.Delegation)
	desiredField(w, 6, &c.Desired)
	durationField(w, 9, &c.Wait)
	durationField(w, 10, &c.TTL)
	wire.Bool(w, 11, &c.Free)
	wire.String(w, 12, &c.Why)
	wire.String(w, 13, &c.Owner)
	scopesField(w, 14, &c.Scopes, maxScopes)
}

func (c *End) fields(w *wire.Codec) {
	wire.List(w, 1, &c.Endings, maxScopes, (*Ending).fields)
	wire.Uint(w, 2, &c.Cause)
	wire.String(w, 3, &c.By)
	wire.Uint(w, 4, &c.Seen)
}

func (e *Ending) fields(c *wire.Codec) {
	wire.Array(c, 1, e.Request[:])
	wire.Message(c, 2, e.Token.fields)
	wire.List(c, 3, &e.Left, maxScopes, (*LastVersion).fields)
}

func (c *Narrow) fields(w *wire.Codec) {
	wire.Array(w, 1, c.Request[:])
	wire.Always(w, 2, c.Session.fields)
	wire.List(w, 3, &c.Left, maxScopes, (*LastVersion).fields)
	scopesField(w, 4, &c.Except, maxScopes)
	wire.Uint(w, 7, &c.Seen)
}

func (c *Age) fields(w *wire.Codec) {
	wire.List(w, 1, &c.Remaining, maxScopes, (*Remaining).fields)
}

func (r *Remaining) fields(c *wire.Codec) {
	wire.Array(c, 1, r.Request[:])
	durationField(c, 2, &r.TTL)
}

func (c *Raise) fields(w *wire.Codec) { wire.Uint(w, 1, &c.Generation) }

func (c *Extend) fields(w *wire.Codec) {
	wire.Array(w, 1, c.Request[:])
	durationField(w, 2, &c.TTL)
}
