// Package clone gives a folder a node of its own when its whole machine was copied, state and key included.
//
// A node records the systems on which it has run. It is a clone if the system's ID and the host name are both new. If
// only one is, the machine may as well have been renamed or installed again. The node then stays the same, unless a
// member refuses it because its key is in use.
//
// The new node keeps the original's key only until a member has got the admission that this key signs for it.
//
// An ephemeral node that was forgotten gets a successor in the same way, so that it does not bring back old files.
package clone

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"resonate/internal/folder"
	"resonate/internal/folder/statefile"
	"resonate/internal/network/machine"
	"resonate/internal/network/members"
	"resonate/pkg/fs/durable"
	"resonate/syncproto/sshconn"
)

const maxSystems = 8

// ownFiles belong to the original alone. indexFiles cannot be kept once two machines have made changes as one node.
var (
	ownFiles = []string{
		statefile.Key.Name, statefile.Members.Name, statefile.Marker.Name, statefile.Former.Name, statefile.Invitation.Name,
		statefile.Batches.Name, statefile.Loopback.Name, statefile.Split.Name, statefile.OriginalKey.Name, "locks", "held-locks",
	}
	indexFiles = []string{"index.db", "intents", statefile.Stamp.Name}
)

// A System is an installation of an operating system.
type System struct{ Tag, Host string }

// ThisSystem returns the system on which this process runs.
func ThisSystem() System {
	host, _ := os.Hostname() // without one, only the ID counts
	return System{Tag: machine.SystemTag(), Host: host}
}

func (s System) line() string { return fmt.Sprintf("%s %q", s.Tag, s.Host) }

var systemLine = regexp.MustCompile(`^[0-9a-f]+ ".*"\n$`)

// systems returns the valid lines of the record, and whether it has others.
func systems(state string) (known []string, damaged bool) {
	for line := range strings.Lines(statefile.Systems.Text(state)) {
		if systemLine.MatchString(line) {
			known = append(known, strings.TrimSuffix(line, "\n"))
		} else {
			damaged = true
		}
	}
	return known, damaged
}

// Note records that the node with a state directory runs on a system.
func Note(state string, here System) error {
	known, damaged := systems(state)
	if !slices.Contains(known, here.line()) {
		known = append(known[max(0, len(known)+1-maxSystems):], here.line())
	} else if !damaged {
		return nil
	}
	return statefile.Systems.Write(state, []byte(strings.Join(known, "\n")+"\n"))
}

// Is reports whether the node with a state directory needs Split. A damaged record proves nothing, since the line
// of this system may be the one that is lost.
func Is(state string, here System) bool {
	known, damaged := systems(state)
	return reasonIn(state) != "" || !damaged && len(known) > 0 && !slices.ContainsFunc(known, func(line string) bool {
		tag, _, _ := strings.Cut(line, " ")
		return tag == here.Tag || line == System{tag, here.Host}.line()
	})
}

// IsUnsplit reports whether the folder dir is a copy on a clone, and still has the original's node. Its files then name
// the original's daemon, which the clone can reach if the two share a runtime directory.
func IsUnsplit(dir string) bool {
	state := folder.StateOfCopy(dir)
	return state != "" && Is(state, ThisSystem())
}

// MayBe reports whether the node has run on more than one system, or under more than one name.
func MayBe(state string) bool {
	known, _ := systems(state)
	return len(known) > 1
}

// A Reason is why the members refuse a node's key.
type Reason string

const (
	InUse   Reason = "in use"  // by another machine
	Expired Reason = "expired" // the node was ephemeral; its successor has to join
)

// NoteRefused records that the node needs Split.
func NoteRefused(state string, r Reason) error { return statefile.Split.Write(state, []byte(r)) }

// reasonIn returns the recorded reason, or "". If the record is damaged, the members refuse the key again.
func reasonIn(state string) Reason {
	if r := Reason(statefile.Split.Text(state)); r == InUse || r == Expired {
		return r
	}
	return ""
}

// Split gives the folder a new node, which takes over the state of the one that it has. With the index, it knows which
// of its files are merely out of date.
func Split(o folder.Options, here System) error {
	before, err := folder.Visit(o)
	if err != nil {
		return err
	}
	before.Close()
	original := statefile.Key.Path(before.State)
	id, err := sshconn.LoadOrCreateIdentity(original)
	if err != nil {
		return err
	}
	set, err := (&members.File{Path: folder.MembersPath(before.State)}).Load(id.Private())
	if err != nil {
		return err
	}
	o.Fresh = true
	fo, err := folder.Claim(o)
	if err != nil {
		return err
	}
	defer fo.Close()
	node := fo.Marker.Node
	fo.Marker, fo.Marker.Node = before.Marker, node // so the next start still sees whether the directory is a copy
	if err := errors.Join(fo.WriteMarker(), statefile.Former.Remove(fo.State)); err != nil {
		return err
	}
	reason, own := reasonIn(before.State), members.New(fo.Identity.Private())
	if reason != Expired {
		o.Log.Warn("this machine is a clone of another: the folder becomes a node of its own", "dir", o.Dir,
			"remedy", "if it replaces that machine, remove the old node with resonate peers forget")
	}
	keepsIndex := reason != InUse && !set.IsGuest(set.Key().ID())
	if keepsIndex {
		_, err = own.Inherit(time.Now())
	}
	if id := set.Key().ID(); len(set.List()) > 1 && !set.IsGuest(id) && !set.Forgotten(id) && reason != Expired {
		_, refused := own.Admit(set.Key(), "", time.Now())
		err = errors.Join(err, refused, merge(own, set), durable.Rename(original, statefile.OriginalKey.Path(fo.State)))
	}
	if err = errors.Join(err, (&members.File{Path: folder.MembersPath(fo.State)}).Save(own)); err != nil {
		return err
	}
	return errors.Join(moveState(before.State, fo.State, keepsIndex), Note(fo.State, here))
}

func merge(into, from *members.Set) error {
	list, err := members.Decode(from.Encode())
	if err == nil {
		_, err = into.Merge(list)
	}
	return err
}

func moveState(from, to string, keepsIndex bool) error {
	entries, err := os.ReadDir(from)
	for _, e := range entries {
		if name := e.Name(); err == nil && !slices.Contains(ownFiles, name) && (keepsIndex || !slices.Contains(indexFiles, name)) {
			if err = os.RemoveAll(filepath.Join(to, name)); err == nil {
				err = durable.Rename(filepath.Join(from, name), filepath.Join(to, name))
			}
		}
	}
	if err != nil {
		return err
	}
	return errors.Join(os.RemoveAll(filepath.Join(to, "store", "rounds")), os.RemoveAll(from))
}

// Introduction returns the original's key, and a set in which that has admitted the node with the set own. A clone of
// an ephemeral node is ephemeral. The key is nil if the node needs no introduction, and is then deleted.
func Introduction(state string, own *members.Set) (*sshconn.Identity, *members.Set, error) {
	path := statefile.OriginalKey.Path(state)
	if _, err := os.Lstat(path); err != nil {
		return nil, nil, folder.IgnoreMissing(err)
	}
	if self, _ := own.Member(own.Key().ID()); !self.AdmittedBy.IsZero() {
		return nil, nil, durable.Remove(path)
	}
	id, err := sshconn.LoadOrCreateIdentity(path)
	if err != nil {
		return nil, nil, err
	}
	set := members.New(id.Private())
	original, _ := own.Member(set.Key().ID())
	_, err = set.AdmitEphemeral(original.Ephemeral, members.JoinPoint{}, own.Key(), "", time.Now())
	return id, set, errors.Join(err, merge(set, own))
}
