package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"resonate/internal/control"
	"resonate/internal/daemon/config"
	"resonate/internal/network/machine"
	"resonate/internal/network/offers"
	"resonate/internal/node"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
)

// Machines lists, changes and removes the other machines of one user, for all the user's folders at once.
type Machines struct {
	homes  config.Homes
	env    func(string) string
	store  machine.Store
	offers offers.Store
}

// NewMachines returns the Machines of the user with these base directories and this environment.
func NewMachines(h config.Homes, env func(string) string) *Machines {
	return &Machines{homes: h, env: env, store: machine.Store{StateHome: h.State, ConfigHome: h.Config}, offers: offerStore(h)}
}

// OwnName returns the name of this machine.
func (m *Machines) OwnName() string { return m.store.Name() }

// OwnID returns the ID of this machine, or "" if its key cannot be read.
func (m *Machines) OwnID() string {
	own, err := m.store.Identity()
	if err != nil {
		return ""
	}
	return machine.KeyOf(own).ID().String()
}

// A roster is the other machines, as all the user's folders know them now.
type roster struct {
	known  *machine.Known
	others []*machine.Machine
	unread []error // see machine.Store.Survey
}

func (m *Machines) roster() (r roster, err error) {
	r.known, r.unread, err = m.store.Survey()
	r.others = m.othersIn(r.known)
	return r, err
}

func (m *Machines) othersIn(k *machine.Known) []*machine.Machine {
	own, _ := m.store.Identity() // without a key, no node claims it
	return k.Others(machine.KeyOf(own))
}

// List returns the machines that the user's folders are shared with, by name.
func (m *Machines) List(ctx context.Context) ([]machine.Summary, error) {
	r, err := m.roster()
	if err != nil {
		return nil, err
	}
	list, folders := []machine.Summary{}, m.askFolders(ctx)
	for _, other := range r.others {
		s := r.known.Summarize(other, folders.stateOf)
		if len(s.Folders) == 0 { // it can still be named, to remove it for the members too
			continue
		}
		if s.Connected == 0 {
			s.LastSeen = folders.lastSeen(s.ID)
		}
		among := machine.Summary{Folders: slices.DeleteFunc(slices.Clone(s.Folders), folders.hasNoSay)}
		s.Actions = machine.Actions{Offer: len(among.Carriers()) > 0, Remove: len(among.Folders) > 0}
		list = append(list, s)
	}
	return list, ctx.Err()
}

// Find returns the machine that is to get a folder. It refuses a name that a node without a claim gives too,
// because that node may be the one that the user has always known by the name.
func (m *Machines) Find(ctx context.Context, wanted string) (machine.Summary, error) {
	r, err := m.roster()
	if err != nil {
		return machine.Summary{}, err
	}
	found, err := m.choose(r.others, wanted)
	if err != nil {
		return machine.Summary{}, err
	}
	alike := slices.DeleteFunc(slices.Clone(r.others), func(o *machine.Machine) bool { return o != found && !o.Resembles(wanted) })
	if len(alike) > 1 {
		return machine.Summary{}, ambiguousMachine(wanted, alike)
	}
	return r.known.Summarize(found, m.askFolders(ctx).stateOf), nil
}

// choose returns the one machine that the user means.
func (m *Machines) choose(others []*machine.Machine, wanted string) (*machine.Machine, error) {
	what := "machine " + display.Name(wanted)
	switch found := machine.Match(others, wanted, m.OwnName()); {
	case len(found) == 1:
		return found[0], nil
	case len(found) > 1:
		return nil, ambiguousMachine(wanted, found)
	case len(others) > 0:
		return nil, failure.New(what, errors.New("no paired machine has that name"), "choose from: "+machineChoices(others))
	}
	return nil, failure.New(what, errors.New("no folder is paired with a machine"), "pair one with: resonate invite")
}

func ambiguousMachine(wanted string, found []*machine.Machine) error {
	return failure.New("machine "+display.Name(wanted), errors.New("several peers match, and they may belong to different users"),
		"give the ID: "+machineChoices(found))
}

func machineChoices(machines []*machine.Machine) string {
	var names []string
	for _, m := range machines {
		names = append(names, fmt.Sprintf("%s (%.7s)", display.Text(m.Label()), m.ID()))
	}
	return strings.Join(names, ", ")
}

// change changes the record of a machine, and returns the machine.
func (m *Machines) change(ctx context.Context, wanted string, change func(*machine.Known, *machine.Machine) error) (machine.Summary, error) {
	if _, err := m.roster(); err != nil {
		return machine.Summary{}, err
	}
	var found *machine.Machine
	k, err := m.store.Update(func(k *machine.Known) (err error) {
		if found, err = m.choose(m.othersIn(k), wanted); err != nil {
			return err
		}
		return change(k, found)
	})
	if err != nil {
		return machine.Summary{}, err
	}
	return k.Summarize(found, m.askFolders(ctx).stateOf), nil
}

// Rename gives another machine a name on this one.
func (m *Machines) Rename(ctx context.Context, wanted, name string) (machine.Summary, error) {
	defer node.RefreshFolders(ctx, m.store)
	return m.change(ctx, wanted, func(k *machine.Known, found *machine.Machine) error {
		if err := k.Rename(found, name); err != nil {
			return failure.New("rename "+display.Text(found.Label())+" to "+display.Name(name), err, "choose another name")
		}
		return nil
	})
}

// SetAddress sets the HOST:PORT at which all folders dial a machine first. "" removes it.
func (m *Machines) SetAddress(ctx context.Context, wanted, address string) (machine.Summary, error) {
	address = config.WithPort(address)
	if err := config.CheckAddress(address); err != nil && address != "" {
		return machine.Summary{}, fmt.Errorf("address %s: %w", display.Name(address), err)
	}
	return m.change(ctx, wanted, func(_ *machine.Known, found *machine.Machine) error {
		found.Address = address
		return nil
	})
}

// Keep ends the warning that a machine still has folders, although it was forgotten in others, and its
// suspension.
func (m *Machines) Keep(ctx context.Context, wanted string) (machine.Summary, error) {
	defer node.RefreshFolders(ctx, m.store)
	return m.change(ctx, wanted, func(k *machine.Known, found *machine.Machine) error {
		k.Keep(found)
		return nil
	})
}

// StillShared returns the machines that were forgotten in one folder, but still have others. If node is not "", only
// its machine counts.
func (m *Machines) StillShared(node string) ([]control.StillShared, error) {
	r, err := m.roster()
	return slices.DeleteFunc(m.store.StillShared(r.known, ""), func(s control.StillShared) bool {
		of := r.known.Of(node)
		return node != "" && (of == nil || of.ID() != s.MachineID)
	}), err
}

// peersTimeout is how long a list of machines waits for a daemon.
const peersTimeout = 10 * time.Second

// A folderAnswer is a local folder, and the peers that its daemon reports.
type folderAnswer struct {
	config.Folder
	readOnly bool // this machine is a guest in it, or was removed
	running  bool // even if it has not answered
	silent   bool // its daemon has not answered in time, and is not asked again
	peers    []control.Peer
}

// folderAnswers has an answer for each folder, by its path.
type folderAnswers map[string]*folderAnswer

// hasNoSay reports whether this machine is no full member of a share's folder, so that its removals act only here.
func (all folderAnswers) hasNoSay(s machine.Share) bool {
	return s.Hosts || all[s.Folder] != nil && all[s.Folder].readOnly
}

// askFolders asks the daemons of all folders, at the same time.
func (m *Machines) askFolders(ctx context.Context) folderAnswers {
	all := folderAnswers{}
	var asking sync.WaitGroup
	for _, f := range m.homes.Lister(m.env("HOME")).List(ctx) {
		a := &folderAnswer{Folder: f}
		all[f.Path] = a
		asking.Go(func() {
			asked := time.Now()
			err := a.call(ctx, peersTimeout, func(ctx context.Context, client *control.Client) error {
				st, err := client.Status(ctx)
				a.peers, a.readOnly = slices.Concat(st.Peers, st.Guests), !st.IsMember()
				return err
			})
			a.running = !errors.Is(err, control.ErrNoDaemon)
			a.silent = err != nil && time.Since(asked) >= peersTimeout
		})
	}
	asking.Wait()
	return all
}

// call calls the folder's daemon, without touching the folder's disk.
func (a *folderAnswer) call(ctx context.Context, timeout time.Duration, do func(context.Context, *control.Client) error) error {
	if a == nil || a.Socket == "" {
		return control.ErrNoDaemon
	}
	if a.silent {
		return errors.New("its daemon does not answer")
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	client, err := control.Dial(ctx, a.Socket)
	if err != nil {
		return err
	}
	defer client.Close()
	return do(ctx, client)
}

// lastSeen returns when an absent machine was last connected for any folder, or zero.
func (all folderAnswers) lastSeen(machineID string) (last time.Time) {
	for _, a := range all {
		for _, p := range a.peers {
			if p.MachineID == machineID && p.Since.After(last) {
				last = p.Since
			}
		}
	}
	return last
}

func (all folderAnswers) stateOf(s machine.Share) string {
	switch a := all[s.Folder]; {
	case a == nil || a.Missing || a.Err != nil:
		return machine.Missing
	case !a.running:
		return machine.Stopped
	case slices.ContainsFunc(a.peers, func(p control.Peer) bool { return p.ID == s.Node && p.State == "connected" }):
		return machine.Connected
	}
	return machine.NotConnected
}
