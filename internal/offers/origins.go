package offers

import (
	"encoding/hex"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"resonate/durable"
	"resonate/members"
	"resonate/merkle"
)

// originsFile is in the state directory of a node that was paired by an offer. Each line has the tag of a node that it
// met that way, and the tag of the peer that made or received the offer.
const originsFile = "origins"

// tag shortens a node ID to the part that an invitation code contains.
func tag(node string) string {
	id, err := merkle.ParseNodeID(node)
	if err != nil {
		return node
	}
	return hex.EncodeToString(id[:len(members.Code{}.Fingerprint())])
}

// RecordAccepted records that this user's node has joined a folder with the code of an offer from peer.
func (s Store) RecordAccepted(node string, code members.Code, peer string) error {
	inviter := code.Fingerprint()
	return s.recordOrigin(node, hex.EncodeToString(inviter[:]), tag(peer))
}

func (s Store) recordOrigin(node, met, origin string) error {
	path := filepath.Join(s.Dir, node, originsFile)
	text, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return durable.ReplaceFile(path, append(text, met+" "+origin+"\n"...))
}

// Origins links each peer that was paired by an offer to the peer that made or received that offer. The two belong to
// the same user and machine. Their names cannot show that, because nodes choose their own.
type Origins map[string]string

// Origins returns the links that this user's nodes have recorded.
func (s Store) Origins() Origins {
	all := Origins{}
	states, _ := os.ReadDir(s.Dir) // without the links, users have to name a peer in full
	for _, state := range states {
		text, _ := os.ReadFile(filepath.Join(s.Dir, state.Name(), originsFile))
		for line := range strings.Lines(string(text)) {
			if fields := strings.Fields(line); len(fields) == 2 {
				all[fields[0]] = fields[1]
			}
		}
	}
	return all
}

// Machine returns a value that is equal for peers that offers have linked.
func (o Origins) Machine(node string) string {
	at := tag(node)
	for range len(o) { // also ends a cycle
		if origin, ok := o[at]; ok {
			at = origin
		}
	}
	return at
}
