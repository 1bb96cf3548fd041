package config

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"

	"resonate/internal/network/machine"
	"resonate/internal/network/members"
	"resonate/internal/network/portmap"
	"resonate/internal/ui/display"
)

// defaultWebPort is the port of the host's page.
const defaultWebPort = 7372

// MachineKeys are the keys of the machine's settings that the user sets. Their values are written as for the daemon's
// flags of the same names.
var MachineKeys = []string{
	"name", "port", "listen", PublicKey, "web", "relay", "discover", "max-send", "max-recv", "limit-lan", meteredKey,
	proxyKey,
}

// Machine are the checked settings of this machine.
type Machine struct {
	Network
	Public           portmap.Setting
	Web              int   // the port of the page; 0: any
	MaxSend, MaxRecv int64 // bytes a second for all folders of the host; 0: no limit
	LimitLAN         bool  // these also apply in the local networks
	Folders          []string
}

// Network says how the host is reached. A folder in the host takes Relay and Discover unless it has its own.
type Network struct {
	Port     int
	AnyPort  bool   // Port is only the first choice
	Listen   string // "": auto
	Relay    string
	Discover bool

	DiscoverLost bool // discovery is not turned off
}

// foldersKey lists the configurations that the host runs.
const foldersKey = "folders"

// machineFlags has a flag for each key of the machine's file. Most are the daemon's.
type machineFlags struct {
	set     *flag.FlagSet
	daemon  *Settings
	public  publicAddress
	web     Port
	proxy   proxyAddress
	folders nameList

	limitLAN bool
}

func newMachineFlags() *machineFlags {
	m := &machineFlags{set: flag.NewFlagSet("machine", flag.ContinueOnError), daemon: New(), web: defaultWebPort}
	m.set.Var(new(machineName), "name", "")
	m.set.Var(&m.public, PublicKey, "")
	m.set.Var(&m.web, "web", "")
	m.set.BoolVar(&m.limitLAN, "limit-lan", true, "")
	m.set.Var(new(meteredValue), meteredKey, "")
	m.set.Var(&m.proxy, proxyKey, "")
	m.set.Var(&m.folders, foldersKey, "")
	for _, key := range MachineKeys {
		if f := m.daemon.Flags.Lookup(key); f != nil {
			m.set.Var(f.Value, key, "")
		}
	}
	return m
}

func machineFlagsOf(stored machine.Settings) (*machineFlags, error) {
	m := newMachineFlags()
	m.folders = stored.Folders
	for key, value := range stored.Values {
		if value == "" {
			continue
		}
		if err := m.set.Set(key, value); err != nil {
			if IsSwitch(m.set.Lookup(key)) {
				err = errors.New("want true or false")
			}
			return m, fmt.Errorf("invalid value %q for %s: %w", value, key, err)
		}
	}
	return m, m.daemon.checkSystem()
}

// machineName is a flag value.
type machineName string

func (n *machineName) String() string { return string(*n) }

func (n *machineName) Set(name string) error {
	switch *n = machineName(name); {
	case members.FitName(name) == name:
		return nil
	case strings.TrimSpace(name) == "":
		return errors.New("it is blank")
	case strings.TrimSpace(name) != name:
		return errors.New("it begins or ends with a space")
	case len(name) > members.MaxName:
		return fmt.Errorf("it is too long: want %d bytes at most", members.MaxName)
	}
	return errors.New("it has control characters")
}

// nameList is a flag value that may be repeated.
type nameList []string

func (l *nameList) String() string { return strings.Join(*l, ",") }

func (l *nameList) Set(name string) error {
	*l = append(*l, name)
	return nil
}

// Machine reads and checks the machine's settings.
func (h Homes) Machine() (Machine, error) {
	stored, err := h.Store().Settings()
	if err != nil {
		return Machine{}, err
	}
	m, err := machineFlagsOf(stored)
	s := m.daemon
	network := Network{
		Port: int(s.Port), AnyPort: stored.Values["port"] == "", Listen: s.Listen.Host(), Relay: string(s.Relay),
		Discover: s.Discover, DiscoverLost: stored.Values["discover"] != "false",
	}
	public := portmap.Setting(m.public)
	return Machine{network, public, int(m.web), int64(s.MaxSend), int64(s.MaxRecv), m.limitLAN, stored.Folders}, err
}

// MachineValues returns the settings by key. One that is not set is "".
func MachineValues(s machine.Settings) map[string]string {
	values := map[string]string{}
	for _, key := range MachineKeys {
		values[key] = s.Values[key]
	}
	return values
}

// SetMachine sets one of the MachineKeys, and checks the result. An empty value restores the default.
func SetMachine(s *machine.Settings, key, value string) error {
	if !slices.Contains(MachineKeys, key) {
		return fmt.Errorf("a machine has no setting %s", display.Name(key))
	}
	values := map[string]string{}
	maps.Copy(values, s.Values)
	values[key], s.Values = value, values
	_, err := machineFlagsOf(*s)
	return err
}

// IsHosted reports whether the host is to run the configuration with that name.
func (h Homes) IsHosted(name string) bool {
	stored, _ := h.Store().Settings() // the host reports that
	return slices.Contains(stored.Folders, name)
}

// SetHosted adds a configuration to those that the host runs, or removes it. It reports whether that was a change.
func (h Homes) SetHosted(name string, hosted bool) (changed bool, err error) {
	if !hosted && !h.IsHosted(name) {
		return false, nil
	}
	err = h.Store().UpdateSettings(func(s *machine.Settings) error {
		switch changed = hosted != slices.Contains(s.Folders, name); {
		case changed && hosted:
			s.Folders = append(s.Folders, name)
		case changed:
			s.Folders = slices.DeleteFunc(s.Folders, func(other string) bool { return other == name })
		}
		return nil
	})
	return changed && err == nil, err
}
