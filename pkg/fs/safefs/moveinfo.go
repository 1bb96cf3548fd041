package safefs

// MoveAndStat is like Move, and also returns the Info of to afterwards, or the zero Info if that is already gone. This
// saves resolving the path again.
func (r *Root) MoveAndStat(l Label, from, to string) (Info, error) {
	return r.moveAndStat(r.place, l, from, to)
}

// MoveAndStat is Root.MoveAndStat.
func (s *DirCache) MoveAndStat(l Label, from, to string) (Info, error) {
	return s.root.moveAndStat(s.place, l, from, to)
}

func (r *Root) moveAndStat(find finder, l Label, from, to string) (info Info, err error) {
	err = linkError("move", from, to, r.on2With(find, l, from, to, func(a, b nameInDir) error {
		err := r.exact(from)
		if err == nil {
			err = r.move(l, a, b)
		}
		if err == nil {
			info = r.infoAfterRename(b)
		}
		return err
	}))
	return info, err
}

// ExchangeIf is like Exchange, and also returns the Info of both paths afterwards, as MoveAndStat does. expected is for
// a caller that would swap back unless b is the expected file. Windows can keep programs from changing b, so there it
// asks expected first, unless that is nil, and fails with ErrOtherInode if that refuses. Other systems cannot, and do
// not ask: the caller must still check what it has displaced.
func (r *Root) ExchangeIf(l Label, a, b string, expected func(Info) bool) (atA, atB Info, err error) {
	return r.exchangeIf(r.place, l, a, b, expected)
}

// ExchangeIf is Root.ExchangeIf.
func (s *DirCache) ExchangeIf(l Label, a, b string, expected func(Info) bool) (atA, atB Info, err error) {
	return s.root.exchangeIf(s.place, l, a, b, expected)
}

func (r *Root) exchangeIf(find finder, l Label, a, b string, expected func(Info) bool) (atA, atB Info, err error) {
	err = linkError("exchange", a, b, r.on2With(find, l, a, b, func(pa, pb nameInDir) error {
		err := r.exact(b)
		if err == nil {
			err = r.exchange(l, pa, pb, expected)
		}
		if err == nil {
			atB, atA = r.infoAfterRename(pb), r.infoAfterRename(pa)
		}
		return err
	}))
	return atA, atB, err
}

func (r *Root) infoAfterRename(p nameInDir) Info {
	info, err := p.lstat()
	if err != nil {
		return Info{}
	}
	return r.seen(info)
}

// BirthTime returns the creation time of the inode at path in nanoseconds since 1970, or 0 if the file system does not
// report it, or if it can be set, as outside Linux. So it distinguishes two files that had the same inode number.
func (r *Root) BirthTime(path string) (born int64, err error) {
	err = r.at(path, func(p nameInDir) (err error) {
		born, err = p.born()
		return err
	})
	return max(born, 0), pathError("stat", path, err)
}
