package reconcile

// Next returns the one thing to do for a path now.
//
// Local changes are handled before the versions that peers have announced. So a peer's version never overwrites an
// unpublished change: the change becomes a version first, and the two are merged.
func Next(f Facts) Step {
	s := f.next()
	s.Left = f.remainingWork()
	return s
}

func (f *Facts) next() Step {
	t := &f.Incoming
	switch {
	case t.Entry == nil || t.Fetching:
	case t.Overtaken:
		return do(DoDrop)
	case t.Duplicate: // joining versions in different orders can give one vector two contents, of which nodes keep one
		return do(DoAskAgain)
	case t.Renamed:
		return do(DoAskAgain)
	// A peer that crashed before it committed the version may have lost it.
	case !t.Own && (t.Orphaned || f.Node.Paused):
		return do(DoAskAgain)
	// It was synced here until a change replaced it; a peer that has it will announce it.
	case !t.Own && t.Unannounced && t.Lost:
		return do(DoAskAgain)
	case !t.Own && t.Followed && t.Lost && !t.Sourceless: // it must not block the next one; a peer that still has it announces it again
		return do(DoAskAgain)
	}
	// From here on, any announced version is still wanted.
	switch {
	case f.Unread.Exists() && (!f.Change.Found || f.Change.Unpacks):
		return await(f.Unread)
	case f.Change.Found:
		return f.publish()
	case f.Reading == BeingRead:
		return do(DoRead)
	case f.Reading == KeepsChanging:
		return wait(ForWriter)
	case f.Held == HeldForApproval:
		return wait(ForApproval)
	}
	// From here on, the disk matches the record, or has a held change that a peer's version may displace.
	switch {
	case t.Entry != nil:
		return f.inTurn(f.receive())
	case f.Held == Undoing && !f.Examined:
		return do(DoExamine)
	case f.Held == Undoing && f.LocalState.Synced.Live():
		return do(DoRestore)
	case f.Held == Undoing:
		return wait(ForApproval)
	case f.DeletedButNotEmpty, f.MetadataDiffers:
		return wait(ForSettling)
	}
	return do(DoNothing)
}

// remainingWork returns all remaining work at the path: the next step, and those after it.
func (f *Facts) remainingWork() (w Work) {
	c, t := &f.Change, &f.Incoming
	withheld := c.Awaits != 0 || f.Node.Locks == LocksCutOff
	comes := t.Fetching || t.Due || !t.Failed && !f.undoes()
	add := func(kind Work, is bool) {
		if is {
			w |= kind
		}
	}
	add(Hashing, f.Reading == BeingRead)
	add(AwaitingReread, f.Reading == KeepsChanging || f.Unread.Exists() && !c.Found)
	add(Publishing, c.Found && !withheld && !c.Unpacks)
	add(Unpacking, c.Found && c.Unpacks)
	add(Withheld, c.Found && withheld)
	add(Holding, f.Held != NotHeld && f.Held != HeldLocal)
	add(Receiving, t.Entry != nil && comes)
	add(Stalled, t.Entry != nil && !comes)
	add(Expected, t.Entry != nil && !t.Reported)
	add(Settling, f.DeletedButNotEmpty)
	add(RepairingMetadata, f.MetadataDiffers)
	return w
}

// undoes reports whether the incoming version is the synced one, and undoes a held change.
func (f *Facts) undoes() bool { return f.Incoming.Own && f.Held == Undoing }
