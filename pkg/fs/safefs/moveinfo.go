package safefs

// MoveAndStat is like Move, and also returns the Info of to afterwards, or the zero Info if that is already gone. This
// saves resolving the path again.
func (r *Root) MoveAndStat(l Label, from, to string) (info Info, err error) {
	err = linkError("move", from, to, r.onExact(l, from, to, from, func(a, b nameInDir) error {
		err := r.move(l, a, b)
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
	err = linkError("exchange", a, b, r.onExact(l, a, b, b, func(pa, pb nameInDir) error {
		err := r.exchange(l, pa, pb, expected)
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
func (r *Root) BirthTime(path string) (int64, error) {
	p, err := r.placeToStat(path)
	if err != nil {
		return 0, pathError("stat", path, err)
	}
	defer p.close()
	born, err := p.born()
	return max(born, 0), pathError("stat", path, err)
}
