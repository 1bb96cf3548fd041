package machine

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"resonate/internal/folder"
	"resonate/internal/folder/statefile"
	"resonate/internal/network/members"
	"resonate/syncproto/sshconn"
)

// Survey learns from the stored members of all the user's folders, also those that are stopped or missing, or that an
// earlier release runs. unread has an error for each folder whose members cannot be read.
func (s Store) Survey() (k *Known, unread []error, err error) {
	own, _ := s.Identity() // without a key, no node claims it
	states := folder.States(s.StateHome)
	k, err = s.Update(func(k *Known) error {
		unread = nil
		maps.DeleteFunc(k.Folders, func(node, path string) bool { return filepath.Base(states[path]) != node })
		var reports []Report
		for _, path := range slices.Sorted(maps.Keys(states)) {
			set, err := storedMembers(states[path])
			if err != nil {
				unread = append(unread, fmt.Errorf("folder %s: %w", path, err))
				continue
			}
			reports = append(reports, NewReport(path, set, KeyOf(own)))
		}
		k.Learn(reports...)
		return nil
	})
	return k, unread, err
}

func storedMembers(state string) (*members.Set, error) {
	key := statefile.Key.Path(state)
	if _, err := os.Stat(key); err != nil {
		return nil, errors.Unwrap(err)
	}
	id, err := sshconn.LoadOrCreateIdentity(key)
	if err != nil {
		return nil, err
	}
	return (&members.File{Path: folder.MembersPath(state)}).Load(id.Private())
}
