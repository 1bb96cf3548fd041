package reconcile

// Next returns the one thing that is to be done for a path now.
//
// What was changed here goes before what peers have told. So a peer's version never replaces something of which no
// peer knows: it meets that as one version meets another.
func Next(f Facts) Step {
	s := f.next()
	s.Left = f.left()
	return s
}

func (f *Facts) next() Step {
	t := &f.Told
	switch {
	case t.Entry == nil || t.Fetching:
	case t.Overtaken:
		return do(DoDrop)
	case t.Doubled: // nodes that join versions in different orders may come to one vector with two contents, and keep one
		return do(DoAskAgain)
	case !t.Own && (t.Orphaned || f.Node.Paused): // a peer that went down before it wrote the version down may have lost it
		return do(DoAskAgain)
	case !t.Own && t.Untold && t.Lost: // it was agreed here until a change replaced it; a peer that has it will tell
		return do(DoAskAgain)
	case !t.Own && t.Followed && t.Lost: // it must not hold up the next one; a peer that still has it tells it again
		return do(DoAskAgain)
	}
	// From here on, a version that is told is still wanted.
	switch {
	case f.Change.Found:
		return f.publish()
	case f.Reading == BeingRead:
		return do(DoRead)
	case f.Reading == Unsteady:
		return wait(ForWriter)
	case f.Held == HeldForWord:
		return wait(ForWord)
	}
	// From here on, the disk holds what is recorded, or something held that a peer's version may displace.
	switch {
	case t.Entry != nil:
		return f.receive()
	case f.Held == Undoing && !f.Examined:
		return do(DoExamine)
	case f.Held == Undoing && f.Place.Agreed.Live():
		return do(DoRestore)
	case f.Held == Undoing:
		return wait(ForWord)
	case f.Lingers, f.Misfit:
		return wait(ForSettling)
	}
	return do(DoRest)
}

// left returns all that is left to do at the path: the next step, and those behind it.
func (f *Facts) left() (w Work) {
	c, t := &f.Change, &f.Told
	withheld := c.Awaits != 0 || f.Node.Locks == LocksCutOff
	comes := t.Fetching || t.Due || !t.Failed && !f.undoes()
	add := func(kind Work, is bool) {
		if is {
			w |= kind
		}
	}
	add(Hashing, f.Reading == BeingRead)
	add(Resting, f.Reading == Unsteady)
	add(Publishing, c.Found && !withheld)
	add(Withheld, c.Found && withheld)
	add(Holding, f.Held != NotHeld && f.Held != HeldLocal)
	add(Receiving, t.Entry != nil && comes)
	add(Stalled, t.Entry != nil && !comes)
	add(Expected, t.Entry != nil && !t.Known)
	add(Settling, f.Lingers)
	add(Refitting, f.Misfit)
	return w
}

// undoes tells whether the version on its way in is the agreed one, which undoes a held change.
func (f *Facts) undoes() bool { return f.Told.Own && f.Held == Undoing }
