package node

import (
	"context"
	"path/filepath"
	"slices"

	"resonate/internal/folder"
	"resonate/internal/network/machine"
	"resonate/internal/network/members"
	"resonate/merkle"
	"resonate/syncproto/sshconn"
)

// A machine that joins a folder again has left a dead node among the members. Only the joiner knows which of its nodes
// are dead, and only the inviter knows which are connected, and can move a vote. So the inviter lists the absent nodes,
// the joiner names its predecessors among them, and the inviter retires those.

// An absentNode is a member that is not connected to the inviter, or a former member.
type absentNode struct {
	ID          string `json:"id"`
	Machine     string `json:"machine,omitempty"` // the ID in its claim
	MachineName string `json:"machine_name,omitempty"`
	Forgotten   bool   `json:"forgotten,omitempty"`
	Outdated    bool   `json:"outdated,omitempty"` // it was refused for its age, so it may well be running

	member members.Member // only at the inviter
}

func (n *Node) absentNodes() (absent []absentNode) {
	set, peers, refusals := n.replica.Members(), n.mesh.Load().Peers(), n.replica.Outdated().Refusals()
	for _, m := range set.List() {
		connected := slices.ContainsFunc(peers, func(p sshconn.PeerState) bool { return p.ID == meshID(m.Key) && p.Session != nil })
		if connected || m.Key == set.Key() || m.Store || m.Portable || m.Witness {
			continue
		}
		a := absentNode{ID: m.ID.String(), Forgotten: m.Forgotten, Outdated: refusals[merkle.NodeID(m.ID)] != "", member: m}
		if claim, ok := set.Claim(m.ID); ok {
			a.Machine, a.MachineName = claim.Machine.ID().String(), claim.Name
		}
		absent = append(absent, a)
	}
	return absent
}

// A rejoinInfo is what a joiner knows of itself.
type rejoinInfo struct {
	machine, machineName string
	former               []string               // see folder.FormerNodes
	hasFolder            func(node string) bool // on this machine
}

// succeeds reports whether a is a dead node of the joiner's machine. A new installation has another key, and a name
// alone proves nothing: the directory's old marker must name the node, or a user must have removed it already.
func (s rejoinInfo) succeeds(a absentNode) bool {
	reinstalled := a.MachineName == s.machineName && (a.Forgotten || slices.Contains(s.former, a.ID))
	return (a.Machine == s.machine || reinstalled) && !s.hasFolder(a.ID)
}

// isNamesake reports whether a is a member on another machine with the joiner's name.
func (s rejoinInfo) isNamesake(a absentNode) bool {
	return !a.Forgotten && a.Machine != s.machine && a.MachineName == s.machineName
}

// predecessors returns the IDs of those absent nodes whose place this one takes. It logs those that only the user can
// decide on.
func (n *Node) predecessors(absent []absentNode) (ids []string) {
	state := n.replica.State()
	self := rejoinInfo{
		machine: machine.KeyOf(n.machines.key).ID().String(), machineName: n.machines.store.Name(), former: folder.FormerNodes(state),
		hasFolder: func(node string) bool {
			return folder.HasFolder(filepath.Join(filepath.Dir(state), filepath.Base(node)))
		},
	}
	for _, a := range absent {
		switch {
		case n.o.Folder.Witness:
		case self.succeeds(a):
			ids = append(ids, a.ID)
		case self.isNamesake(a) && !a.Outdated:
			if id, err := merkle.ParseNodeID(a.Machine); err == nil {
				n.o.Folder.Log.Info("another machine with this name is a member, and is not connected", "name", self.machineName,
					"remedy", "if this one replaces it, run on the inviting machine: resonate machines remove "+id.Short())
			}
		}
	}
	return ids
}

// retire forgets a joiner's predecessors, and takes the locks over if they depended on one. That is safe, because a
// dead node grants none. Call it before the joiner is admitted, which would count as a possible voter.
func (n *Node) retire(ctx context.Context, ids []string) error {
	dead := slices.DeleteFunc(n.absentNodes(), func(a absentNode) bool { return !slices.Contains(ids, a.ID) })
	for _, a := range dead {
		if a.Forgotten {
			continue
		}
		if err := n.forget(ctx, a.member.ID); err != nil {
			return err
		}
		n.o.Folder.Log.Info("forgot the previous node of a machine that joins again", "name", a.member.Label)
		n.store.client.AnnounceRemoval(ctx)
	}
	if len(dead) == 0 || !n.lockService.Status().NeedsTakeOver || len(n.replica.Outdated().Members()) > 0 {
		return nil
	}
	n.o.Folder.Log.Info("taking the locks over from the previous node of a machine that joins again")
	return n.lockService.TakeOver()
}
