package machine

import (
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"resonate/internal/folder"
	"resonate/internal/network/members"
	"resonate/merkle"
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
		k.importOrigins(readOrigins(states))
		return nil
	})
	return k, unread, err
}

func storedMembers(state string) (*members.Set, error) {
	key := filepath.Join(state, "key")
	if _, err := os.Stat(key); err != nil {
		return nil, errors.Unwrap(err)
	}
	id, err := sshconn.LoadOrCreateIdentity(key)
	if err != nil {
		return nil, err
	}
	return (&members.File{Path: folder.MembersPath(state)}).Load(id.Private())
}

// readOrigins reads the files in which earlier releases recorded which peers an offer had paired. Each line has the tag
// of such a node, and that of the peer that made or received the offer.
func readOrigins(states map[string]string) map[string]string {
	origins := map[string]string{}
	for _, state := range states {
		text, _ := os.ReadFile(filepath.Join(state, "origins")) // without it, the nodes are linked once they have claims
		for line := range strings.Lines(string(text)) {
			if fields := strings.Fields(line); len(fields) == 2 {
				origins[fields[0]] = fields[1]
			}
		}
	}
	return origins
}

// tag shortens a node's ID to the part that an invitation code contains.
func tag(node string) string {
	id, _ := merkle.ParseNodeID(node) // parseKnown has checked it
	return hex.EncodeToString(id[:len(members.Code{}.Fingerprint())])
}

// importOrigins links each node to the peer at the start of its chain of offers, or to the first one with a claim.
func (k *Known) importOrigins(origins map[string]string) {
	nodes := map[string]string{}
	for id := range k.of {
		nodes[tag(id)] = id
	}
	for _, met := range slices.Sorted(maps.Keys(origins)) {
		peer, at := "", met
		for range len(origins) { // also ends a cycle
			if at = origins[at]; nodes[at] != "" {
				peer = nodes[at]
			}
			if at == "" || peer != "" && k.of[peer].Key != "" {
				break
			}
		}
		if nodes[met] != "" && peer != "" {
			k.link(nodes[met], peer)
		}
	}
}
