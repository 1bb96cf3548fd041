package manage

import (
	"errors"

	"resonate/beneath"
	"resonate/internal/offers"
	"resonate/internal/sys/room"
)

// MissingRoom returns how many bytes the disk of dir lacks at least, for its folder to grow from here to there. It
// returns 0 if that is unknown.
func MissingRoom(dir string, here, there offers.Size) int64 {
	root, err := beneath.Open(dir)
	if err != nil {
		return 0
	}
	defer root.Close()
	_, err = room.New(root).Claim(room.Need{Bytes: max(there.Bytes-here.Bytes, 0)})
	if full, ok := errors.AsType[*room.FullError](err); ok {
		return full.Missing
	}
	return 0
}
