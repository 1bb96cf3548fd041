package admin

import (
	"errors"

	"resonate/internal/network/offers"
	"resonate/pkg/fs/diskspace"
	"resonate/pkg/fs/safefs"
)

// MissingRoom returns how many bytes the disk of dir lacks at least, for its folder to grow from here to there. It
// returns 0 if that is unknown.
func MissingRoom(dir string, here, there offers.Size) int64 {
	root, err := safefs.Open(dir)
	if err != nil {
		return 0
	}
	defer root.Close()
	_, err = diskspace.New(root).Claim(diskspace.Need{Bytes: max(there.Bytes-here.Bytes, 0)})
	if full, ok := errors.AsType[*diskspace.FullError](err); ok {
		return full.Missing
	}
	return 0
}
