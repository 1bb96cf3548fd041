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

// sightings are the addresses at which members were heard. The first ones stay as long as they are heard, so replaying
// a tag with new addresses causes no further dials.
type sightings map[Key][]sighting

type sighting struct {
	at   netip.AddrPort
	last time.Time
}

// note records an address, and reports whether it is new and was accepted.
func (s sightings) note(k Key, at netip.AddrPort, now time.Time) bool {
	list := s[k]
	if i := slices.IndexFunc(list, func(one sighting) bool { return one.at == at }); i >= 0 {
		list[i].last = now
		return false
	}
	if len(list) == maxSightings {
		return false
	}
	s[k] = append(list, sighting{at, now})
	return true
}

// expire drops the addresses that were not heard recently.
func (s sightings) expire(now time.Time) {
	for k, list := range s {
		list = slices.DeleteFunc(list, func(one sighting) bool { return now.Sub(one.last) > heardLately })
		if s[k] = list; len(list) == 0 {
			delete(s, k)
		}
	}
}

// addresses returns all, as HOST:PORT.
func (s sightings) addresses() map[Key][]string {
	out := make(map[Key][]string, len(s))
	for k, list := range s {
		for _, one := range list {
			out[k] = append(out[k], one.at.String())
		}
	}
	return out
}
