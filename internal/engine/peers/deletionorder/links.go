package deletionorder

import (
	"container/list"
	"maps"
	"slices"
	"strings"
)

// A deployment unpacks a release, and then points a link at it. The link is tiny, and would arrive long before the
// release, so the peer would serve half a site. A link therefore waits for the earlier new entries below its target.

// AddLink adds an incoming symbolic link, which has to wait for the earlier new entries below its target. It does
// nothing if the link is in the queue with that target. The link waits at least until Place is called.
func (q *Queue) AddLink(path, target string) { q.addFollower(&entry{path: path, target: target}) }

// ReleaseLinks removes the symbolic links that no longer wait for an entry below their targets, and calls resume for
// each. It skips the links that Place has not put in order yet. awaits reports whether a link has to wait for a file.
func (q *Queue) ReleaseLinks(awaits func(link, file string) bool, resume func(path string)) {
	if len(q.links) == 0 {
		return
	}
	for _, path := range slices.Sorted(maps.Keys(q.links)) {
		el := q.followers[path]
		link := el.Value.(*entry)
		if !link.placed || q.files[link.awaited] != nil && awaits(path, link.awaited) {
			continue
		}
		if link.awaited = lastOfTarget(el, awaits); link.awaited == "" {
			q.RemoveFollower(path)
			resume(path)
		}
	}
}

// lastOfTarget returns the last entry before a link that it awaits, or "". That one probably arrives last, so the
// search is seldom repeated. A directory above the target counts too, since it may bring the target along.
func lastOfTarget(el *list.Element, awaits func(link, file string) bool) string {
	link := el.Value.(*entry)
	for el = el.Prev(); el != nil; el = el.Prev() {
		e := el.Value.(*entry)
		if !e.follows && (isWithin(e.path, link.target) || isWithin(link.target, e.path)) && awaits(link.path, e.path) {
			return e.path
		}
	}
	return ""
}

func isWithin(path, dir string) bool {
	rest, ok := strings.CutPrefix(path, dir)
	return ok && (rest == "" || rest[0] == '/')
}
