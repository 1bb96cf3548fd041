package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"resonate/internal/control"
	"resonate/internal/daemon/config"
	"resonate/internal/folder"
	"resonate/internal/network/machine"
	"resonate/internal/network/offers"
	"resonate/internal/node"
	"resonate/internal/ui/display"
	"resonate/internal/ui/locate"
)

// forgetTimeout is how long a daemon may take to forget a node. It first moves that node's vote on locks.
const forgetTimeout = time.Minute

// PlanRemoval returns what Remove would do.
func (m *Machines) PlanRemoval(ctx context.Context, wanted string) (machine.Removal, error) {
	return m.planRemoval(ctx, wanted, m.askFolders(ctx))
}

func (m *Machines) planRemoval(ctx context.Context, wanted string, folders folderAnswers) (machine.Removal, error) {
	r, err := m.roster()
	if err != nil {
		return machine.Removal{}, err
	}
	found, err := m.choose(r.others, wanted)
	if err != nil {
		return machine.Removal{}, err
	}
	s := r.known.Summarize(r.known.WithAllNodes(found), folders.stateOf)
	plan := machine.Removal{ID: s.ID, Name: s.Name, Folders: []machine.RemovedFrom{}, Offers: []control.Offer{}, Uncovered: m.uncovered(r, found)}
	plan.Advice = r.known.RenameAdvice(found)
	for _, share := range s.Folders {
		from := machine.RemovedFrom{Share: share, ReadOnly: folders.hasNoSay(share)}
		if !from.ReadOnly {
			from.Others = r.othersWith(share.Via, found)
		}
		plan.Folders = append(plan.Folders, from)
	}
	var asking sync.WaitGroup
	for i, f := range plan.Folders {
		asking.Go(func() { plan.Folders[i].LastCopies = folders[f.Folder].lastCopies(ctx, f.Node) })
	}
	asking.Wait()
	all, _ := m.offers.Load() // a damaged store admits nobody
	for _, o := range all {
		if slices.ContainsFunc(s.Folders, func(f machine.Share) bool { return f.Node == o.Peer }) && !o.Answered() {
			plan.Offers = append(plan.Offers, o.Describe())
		}
	}
	return plan, nil
}

// othersWith returns the names of the machines, except one, that are members of the folder of the local node via.
func (r roster) othersWith(via string, except *machine.Machine) (names []string) {
	stays := func(s machine.Share) bool { return s.Via == via && !r.known.IsRemoved(s.Node) }
	for _, other := range r.others {
		if other != except && slices.ContainsFunc(r.known.Shares(other), stays) {
			names = append(names, other.Label())
		}
	}
	return names
}

// Remove has all the user's folders forget a machine's nodes and tell their members, and cancels the offers to and
// from it. A daemon that fails to do so is no error: see machine.RemovedFrom.
func (m *Machines) Remove(ctx context.Context, wanted string) (machine.Removal, error) {
	folders := m.askFolders(ctx)
	plan, err := m.planRemoval(ctx, wanted, folders)
	if err != nil {
		return plan, err
	}
	if err := ctx.Err(); err != nil { // Ctrl-C while the peers were asked
		return plan, err
	}
	ctx = context.WithoutCancel(ctx) // a closed page must not leave the machine half removed
	m.noteInFolders(folders, &plan)
	// The record comes first. From then on each folder forgets the nodes by itself, whatever happens to this process.
	var former []machine.RemovedFrom
	k, err := m.store.Update(func(k *machine.Known) error {
		found, err := m.choose(m.othersIn(k), plan.ID)
		if err != nil {
			return err
		}
		k.Remove(found, time.Now())
		former = nil
		for _, share := range k.FormerShares(found) {
			former = append(former, machine.RemovedFrom{Share: share})
		}
		return nil
	})
	if err != nil {
		return plan, err
	}
	if len(plan.Offers) > 0 {
		err = m.offers.Edit(func(o *offers.Offer) bool { return !k.IsRemoved(o.Peer) })
	}
	var forgetting sync.WaitGroup
	for _, list := range [][]machine.RemovedFrom{plan.Folders, former} {
		for i, f := range list {
			forgetting.Go(func() { m.forget(ctx, folders[f.Folder], &list[i]) })
		}
	}
	forgetting.Wait()
	for _, f := range former {
		if len(f.Unreached) > 0 {
			plan.Uncovered = append(plan.Uncovered, fmt.Sprintf("These members of %s, which it had before, were not reached: %s.",
				display.Name(f.Folder), strings.Join(f.Unreached, ", ")))
		}
	}
	return plan, err
}

// noteInFolders records the removal in each folder, where it outlasts a restore of the state. A folder that the machine
// does not have may be on offer to it.
func (m *Machines) noteInFolders(folders folderAnswers, plan *machine.Removal) {
	nodes := map[string]time.Time{}
	for _, f := range plan.Folders {
		nodes[f.Node] = time.Now()
	}
	for top, f := range folders {
		if f.Missing || f.Err != nil || !locate.HasMarker(top) {
			continue
		}
		if err := folder.NoteRemovedNodes(top, nodeOf(m.homes, top), nodes); err != nil {
			plan.Uncovered = append(plan.Uncovered, fmt.Sprintf("The removal is not recorded in %s (%v): repeat it if you restore a backup.", display.Name(top), err))
		}
	}
}

// forget has the folder's daemon forget a node, and records the outcome. If none does, it tells the members itself.
func (m *Machines) forget(ctx context.Context, a *folderAnswer, f *machine.RemovedFrom) {
	err := a.call(ctx, forgetTimeout, func(ctx context.Context, client *control.Client) error {
		forgotten, err := control.Forget(ctx, client, f.Node)
		f.Locks, f.Unreached = forgotten.Locks, forgotten.Unreached
		return err
	})
	if f.Done = err == nil; err != nil && !errors.Is(err, control.ErrNoDaemon) {
		f.Error = err.Error()
	}
	if f.Done {
		return
	}
	// A folder that stops hands its vote to a peer.
	f.Locks = "once it runs, run resonate cluster in it, which says whether locks need a take-over"
	s := config.New()
	if a != nil && a.Err == nil { // otherwise its disk may hang
		s = m.homes.RecordedSettings(f.Folder, m.env("HOME"))
	}
	own, _ := m.homes.Machine() // a file that cannot be read has given no folder a relay
	ways := node.Routes{Peers: s.Peers, Relay: string(s.Relay), MachineRelay: own.Relay}
	if f.Unreached, err = node.DeliverRemovals(ctx, m.store, f.Via, ways); err != nil {
		f.Unreached, f.Error = f.Others, cmp.Or(f.Error, err.Error())
	}
}

// uncovered lists the access that a machine may keep after its removal.
func (m *Machines) uncovered(r roster, removed *machine.Machine) (list []string) {
	var unclaimed, admitted []string
	for _, other := range r.others {
		switch shares := r.known.Shares(other); {
		case other == removed || len(shares) == 0:
		case other.Key == "":
			unclaimed = append(unclaimed, fmt.Sprintf("%s (%.7s)", other.Label(), other.ID()))
		case other.SharesNodeWith(removed):
			list = append(list, "It may be the same machine as "+other.Label()+", which keeps any other folders. If so, remove that too.")
		case r.known.AdmittedBy(other, removed):
			admitted = append(admitted, other.Label())
		}
	}
	if len(unclaimed) > 0 {
		list = append(list, "These nodes do not say which machine they are on, and stay members: "+strings.Join(unclaimed, ", ")+
			". If one is on it, remove that too.")
	}
	if len(admitted) > 0 {
		list = append(list, "It has invited or joined these machines, which stay members: "+strings.Join(admitted, ", ")+". Remove any that you do not know.")
	}
	for _, err := range r.unread {
		list = append(list, "It may be a member of another "+display.Text(err.Error()))
	}
	list = append(list, "Folders that this machine does not have: the machines that hear of the removal refuse it there. Remove it on one of each folder's machines.",
		"Its SSH logins: remove its keys from ~/.ssh/authorized_keys on your machines.")
	if m.hasRelay(r.known.Shares(removed)) {
		list = append(list, "It knows the relay's secret, with which it can use the relay, but reach no folder. See: resonate help relay")
	}
	for _, top := range m.withStore(r.known.Shares(r.known.WithAllNodes(removed))) {
		list = append(list, "The store of "+display.Name(top)+": if it has used that, it can still read it, and uploads stop. "+
			"If it was lost or stolen, revoke its S3 keys or SSH login, then run resonate store remove and resonate store create. "+
			"If it was only retired, run resonate store resume on each machine.")
	}
	return list
}

// withStore returns those of the folders that have an encrypted store.
func (m *Machines) withStore(shares []machine.Share) (tops []string) {
	for top, state := range folder.States(m.homes.State) {
		if !slices.ContainsFunc(shares, func(s machine.Share) bool { return s.Folder == top }) {
			continue
		}
		if contacts, err := node.ReadContacts(state, m.homes.Config); err == nil && contacts.HasStore() {
			tops = append(tops, top)
		}
	}
	slices.Sort(tops)
	return tops
}

// hasRelay reports whether one of these folders uses a relay.
func (m *Machines) hasRelay(shares []machine.Share) bool {
	settings, _ := m.homes.Store().Settings() // a file that cannot be read has given no folder a relay
	states := folder.States(m.homes.State)
	return settings.Values["relay"] != "" && settings.Values["relay"] != node.RelayOff ||
		slices.ContainsFunc(shares, func(s machine.Share) bool { return node.RememberedRelay(states[s.Folder]) != "" })
}
