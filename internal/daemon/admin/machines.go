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
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
)

func (m *Manager) machineStore() machine.Store {
	return machine.Store{StateHome: m.homes.State, ConfigHome: m.homes.Config}
}

// MachineName returns the name of this machine.
func (m *Manager) MachineName() string { return m.machineStore().Name() }

// MachineID returns the ID of this machine, or "" if its key cannot be read.
func (m *Manager) MachineID() string {
	own, err := m.machineStore().Identity()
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

func (m *Manager) roster() (r roster, err error) {
	r.known, r.unread, err = m.machineStore().Survey()
	r.others = m.othersIn(r.known)
	return r, err
}

func (m *Manager) othersIn(k *machine.Known) []*machine.Machine {
	own, _ := m.machineStore().Identity() // without a key, no node claims it
	return k.Others(machine.KeyOf(own))
}

// ListMachines returns the machines that the user's folders are shared with, by name.
func (m *Manager) ListMachines(ctx context.Context) ([]machine.Summary, error) {
	r, err := m.roster()
	if err != nil {
		return nil, err
	}
	list, folders := []machine.Summary{}, m.askFolders(ctx)
	for _, other := range r.others {
		s := r.known.Summarize(other, folders.stateOf)
		if s.Connected == 0 {
			s.LastSeen = folders.lastSeen(s.ID)
		}
		list = append(list, s)
	}
	return list, ctx.Err()
}

// FindMachine returns the machine that is to get a folder. It refuses a name that a node without a claim gives too,
// because that node may be the one that the user has always known by the name.
func (m *Manager) FindMachine(ctx context.Context, wanted string) (machine.Summary, error) {
	r, err := m.roster()
	if err != nil {
		return machine.Summary{}, err
	}
	found, err := m.chooseMachine(r.others, wanted)
	if err != nil {
		return machine.Summary{}, err
	}
	alike := slices.DeleteFunc(slices.Clone(r.others), func(o *machine.Machine) bool { return o != found && !o.Resembles(wanted) })
	if len(alike) > 1 {
		return machine.Summary{}, ambiguousMachine(wanted, alike)
	}
	return r.known.Summarize(found, m.askFolders(ctx).stateOf), nil
}

// chooseMachine returns the one machine that the user means.
func (m *Manager) chooseMachine(others []*machine.Machine, wanted string) (*machine.Machine, error) {
	what := "machine " + display.Name(wanted)
	switch found := machine.Match(others, wanted, m.MachineName()); {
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

// changeMachine changes the record of a machine, and returns the machine.
func (m *Manager) changeMachine(ctx context.Context, wanted string, change func(*machine.Known, *machine.Machine) error) (machine.Summary, error) {
	if _, err := m.roster(); err != nil {
		return machine.Summary{}, err
	}
	var found *machine.Machine
	k, err := m.machineStore().Update(func(k *machine.Known) (err error) {
		if found, err = m.chooseMachine(m.othersIn(k), wanted); err != nil {
			return err
		}
		return change(k, found)
	})
	if err != nil {
		return machine.Summary{}, err
	}
	return k.Summarize(found, m.askFolders(ctx).stateOf), nil
}

// RenameMachine gives another machine a name on this one.
func (m *Manager) RenameMachine(ctx context.Context, wanted, name string) (machine.Summary, error) {
	return m.changeMachine(ctx, wanted, func(k *machine.Known, found *machine.Machine) error {
		if err := k.Rename(found, name); err != nil {
			return failure.New("rename "+display.Text(found.Label())+" to "+display.Name(name), err, "choose another name")
		}
		return nil
	})
}

// SetMachineAddress sets the HOST:PORT at which all folders dial a machine first. "" removes it.
func (m *Manager) SetMachineAddress(ctx context.Context, wanted, address string) (machine.Summary, error) {
	address = config.WithPort(address)
	if err := config.CheckAddress(address); err != nil && address != "" {
		return machine.Summary{}, fmt.Errorf("address %s: %w", display.Name(address), err)
	}
	return m.changeMachine(ctx, wanted, func(_ *machine.Known, found *machine.Machine) error {
		found.Address = address
		return nil
	})
}

// KeepMachine ends the warning that a machine still has folders, although it was forgotten in others.
func (m *Manager) KeepMachine(ctx context.Context, wanted string) (machine.Summary, error) {
	return m.changeMachine(ctx, wanted, func(_ *machine.Known, found *machine.Machine) error {
		found.Keep()
		return nil
	})
}

// StillShared returns the machines that were forgotten in one folder, but still have others. If node is not "", only
// its machine counts.
func (m *Manager) StillShared(node string) ([]control.StillShared, error) {
	r, err := m.roster()
	return slices.DeleteFunc(m.machineStore().StillShared(r.known, ""), func(s control.StillShared) bool {
		of := r.known.Of(node)
		return node != "" && (of == nil || of.ID() != s.MachineID)
	}), err
}

// peersTimeout is how long a list of machines waits for a daemon.
const peersTimeout = 10 * time.Second

// A folderAnswer is a local folder, and the peers that its daemon reports.
type folderAnswer struct {
	config.Folder
	readOnly bool // this machine is a guest in it
	running  bool // even if it has not answered
	peers    []control.Peer
}

// folderAnswers has an answer for each folder, by its path.
type folderAnswers map[string]*folderAnswer

// askFolders asks the daemons of all folders, at the same time.
func (m *Manager) askFolders(ctx context.Context) folderAnswers {
	all := folderAnswers{}
	var asking sync.WaitGroup
	for _, f := range m.homes.Lister(m.env("HOME")).List(ctx) {
		a := &folderAnswer{Folder: f}
		all[f.Path] = a
		asking.Go(func() {
			err := a.call(ctx, peersTimeout, func(ctx context.Context, client *control.Client) error {
				st, err := client.Status(ctx)
				a.peers, a.readOnly = slices.Concat(st.Peers, st.Guests), st.ReadOnly
				return err
			})
			a.running = !errors.Is(err, control.ErrNoDaemon)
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
