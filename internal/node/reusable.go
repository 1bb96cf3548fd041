package node

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/internal/network/members"
	"resonate/internal/network/relay"
	"resonate/internal/node/clone"
	"resonate/syncproto/sshconn"
)

// reusables is a node's part in the folder's reusable codes, which package members describes.
type reusables struct {
	n         *Node
	presented sync.Map // by a joiner that is not served yet: presenter to members.Reusable
}

// maxAuthors is how many nodes may have changed a folder before reusable codes admit no more. That leaves some room
// below replica.MaxWriters for the machines that a user adds.
const maxAuthors = 3800

type presenter struct {
	key    members.Key
	remote string
}

// InviteReusable implements control.Cluster.
func (n *Node) InviteReusable(ctx context.Context, t control.InviteOptions) (control.Invitation, error) {
	terms := members.Terms{Until: time.Now().Add(t.TTL), ReadOnly: t.ReadOnly, Ephemeral: t.Ephemeral}
	set := n.replica.Members()
	if err := cmp.Or(n.replica.Refuses(set.Key().ID()), refuseGuest(set, "invite another machine")); err != nil {
		return control.Invitation{}, err
	}
	var code members.Code
	err := n.listenPublicly("", members.Key{})
	if err == nil {
		err = n.replica.ChangeMembers(ctx, func(set *members.Set) (err error) {
			code, err = set.NewReusable(terms, time.Now())
			return err
		})
	}
	if err != nil {
		return control.Invitation{}, err
	}
	n.o.Folder.Log.Info("invitation created: any number of machines can join", "until", terms.Until.Format(time.DateTime))
	return withAddresses(ctx, n, control.Invitation{ID: code.ReusableID(), Code: code.String(), Until: terms.Until, ReadOnly: t.ReadOnly, Reuse: reuseOf(terms)}), nil
}

func reuseOf(t members.Terms) control.Reuse {
	return control.Reuse{Reusable: true, EphemeralSeconds: t.Ephemeral.Seconds()}
}

// describeReusables lists the open reusable codes of a set, which may be nil.
func describeReusables(set *members.Set) (list []control.OpenInvitation) {
	if set == nil {
		return nil
	}
	for _, r := range set.Reusables(time.Now()) {
		list = append(list, control.OpenInvitation{ID: r.ID(), ReadOnly: r.ReadOnly, Until: r.Until, Reuse: reuseOf(r.Terms), By: set.Label(r.Maker)})
	}
	return list
}

// cancelReusables cancels the reusable code with an ID, or with "" all of them.
func cancelReusables(set *members.Set, id string, isConnected func(members.Key) bool) (done control.Cancellation, err error) {
	done.Cancelled, err = set.CancelReusables(id, time.Now())
	for _, m := range set.List() {
		if done.Cancelled && m.Key != set.Key() && !m.Forgotten && !m.Store && !m.Portable && !isConnected(m.Key) {
			done.Unheard = append(done.Unheard, m.Label)
		}
	}
	return done, err
}

// CancelStored is Node.CancelInvitation for the state directory of a node that does not run.
func CancelStored(state, id string) (done control.Cancellation, _ error) {
	c, err := ReadContacts(state, "")
	if err == nil && c.set != nil {
		if done, err = cancelReusables(c.set, id, func(members.Key) bool { return false }); err == nil && done.Cancelled {
			err = (&members.File{Path: folder.MembersPath(state)}).Save(c.set)
		}
	}
	var i members.Invitation
	restoreInvitation(&i, state)
	single, singleErr := cancelSingle(&i, state, id)
	done.Cancelled = done.Cancelled || single
	return done, errors.Join(err, singleErr)
}

func (r *reusables) open() []members.Reusable { return r.n.replica.Members().Reusables(time.Now()) }

// vouch implements sshconn.Joining.Vouch.
func (r *reusables) vouch(maker sshconn.Tag) string {
	return strings.Join(r.n.replica.Members().Vouchers(maker, time.Now()), " ")
}

// present reports whether a joiner's answer is that of an open code, and keeps the code for take.
func (r *reusables) present(key members.Key, answer []byte, remote net.Addr) bool {
	code, ok := r.n.replica.Members().Accepts(key, answer, time.Now())
	if ok {
		r.presented.Store(presenter{key, remote.String()}, code)
	}
	return ok
}

// take returns the code that a joiner has presented, if it is a reusable one.
func (r *reusables) take(key members.Key, remote net.Addr) (members.Reusable, bool) {
	stored, _ := r.presented.LoadAndDelete(presenter{key, remote.String()})
	code, ok := stored.(members.Reusable)
	return code, ok
}

// dialJoin presents a code at an address, if the node there has made it or vouches for it. It returns that node's key.
func dialJoin(ctx context.Context, at sshconn.Address, id *sshconn.Identity, code members.Code) (sshconn.Stream, members.Key, error) {
	var inviter members.Key
	at.To = code.Fingerprint()
	stream, err := sshconn.DialJoin(ctx, at, id, func(host sshconn.PublicKey, vouchers string) ([]byte, error) {
		answer := code.Answer(keyOf(host), keyOf(id.PublicKey()), vouchers)
		if answer == nil {
			return nil, errNotInviter
		}
		inviter = keyOf(host)
		return answer, nil
	})
	return stream, inviter, err
}

// HasJoined reports whether the node needs no Join with a code at these addresses. That is so if it knows the code as a
// reusable one, or has joined its maker's folder at one of them; unless a member that answers there says otherwise.
func (c *Contacts) HasJoined(ctx context.Context, addresses []string, code members.Code) bool {
	if c.set == nil || c.Forgotten || clone.Is(c.state, clone.ThisSystem()) || slices.ContainsFunc(addresses, relay.IsAddress) {
		return false
	}
	knowsMaker := code.Of(c.set.Key()) || slices.ContainsFunc(c.members, func(m members.Member) bool { return code.Of(m.Key) && !m.Forgotten })
	joinedThere := slices.ContainsFunc(addresses, func(addr string) bool { return slices.Contains(c.reach.joined, addr) })
	if !c.set.HasCode(code) && !(knowsMaker && joinedThere) {
		return false
	}
	for _, addr := range addresses {
		switch stream, _, err := dialJoin(ctx, sshconn.TCP(addr), c.identity, code); {
		case err == nil:
			stream.Close()
			return false
		case errors.Is(err, sshconn.ErrMember):
			return true
		case errors.Is(err, sshconn.ErrRefused):
			return false
		}
	}
	return true
}
