package discover

import (
	"net/netip"
	"slices"
	"time"
)

const (
	// maxSightings limits the addresses of a member, because all of them are dialled at each attempt.
	maxSightings = 4
	heardLately  = 2 * time.Minute
)

// addressCache are the addresses at which members were heard. The first ones stay as long as they are heard, so
// replaying a tag with new addresses causes no further dials.
type addressCache map[Key][]cachedAddress

type cachedAddress struct {
	at   netip.AddrPort
	last time.Time
}

// note records an address, and reports whether it is new and was accepted.
func (s addressCache) note(k Key, at netip.AddrPort, now time.Time) bool {
	list := s[k]
	if i := slices.IndexFunc(list, func(one cachedAddress) bool { return one.at == at }); i >= 0 {
		list[i].last = now
		return false
	}
	if len(list) == maxSightings {
		return false
	}
	s[k] = append(list, cachedAddress{at, now})
	return true
}

// expire drops the addresses that were not heard recently.
func (s addressCache) expire(now time.Time) {
	for k, list := range s {
		list = slices.DeleteFunc(list, func(one cachedAddress) bool { return now.Sub(one.last) > heardLately })
		if s[k] = list; len(list) == 0 {
			delete(s, k)
		}
	}
}

// addresses returns all, as HOST:PORT.
func (s addressCache) addresses() map[Key][]string {
	out := make(map[Key][]string, len(s))
	for k, list := range s {
		for _, one := range list {
			out[k] = append(out[k], one.at.String())
		}
	}
	return out
}
