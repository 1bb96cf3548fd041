package config

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"resonate/cmd/resonate/internal/display"
	"resonate/cmd/resonate/internal/failure"
	"resonate/discover"
	"resonate/internal/machine"
	"resonate/members"
)

// defaultWebPort is the port of the host's page.
const defaultWebPort = 7372

// MachineKeys are the keys of the machine's settings that the user sets. Their values are written as for the daemon's
// flags of the same names.
var MachineKeys = []string{"name", "port", "listen", "web", "relay", "discover", "max-send", "max-recv"}

// Machine are the checked settings of this machine.
type Machine struct {
	Network
	Web              int   // the port of the page; 0: any
	MaxSend, MaxRecv int64 // bytes a second for all folders of the host; 0: no limit
	Folders          []string
}

// Network says how the host is reached. A folder in the host takes Relay and Discover unless it has its own.
type Network struct {
	Port     int
	AnyPort  bool   // Port is only the first choice
	Listen   string // "": auto
	Relay    string
	Discover bool
}

// Store returns the files of this machine.
func (h Homes) Store() machine.Store { return machine.Store{StateHome: h.State, ConfigHome: h.Config} }

// Machine reads and checks the machine's settings.
func (h Homes) Machine() (Machine, error) {
	stored, err := h.Store().Settings()
	if err != nil {
		return Machine{}, failure.Usage{Cause: err.Error(), Remedy: "correct that file"}
	}
	m, err := checkMachine(stored)
	if err != nil {
		return m, failure.Usage{Cause: display.Name(h.Store().SettingsPath()) + ": " + err.Error(), Remedy: "correct that file"}
	}
	return m, nil
}

func checkMachine(stored machine.Settings) (Machine, error) {
	values, s, web := MachineValues(stored), New(), Port(defaultWebPort)
	var problems []error
	for _, key := range MachineKeys {
		switch value := values[key]; {
		case value == "":
		case key == "name":
			if members.FitName(value) != value {
				problems = append(problems, fmt.Errorf("invalid value %q for name: it is too long, or has control characters", value))
			}
		case key == "web":
			if err := web.Set(value); err != nil {
				problems = append(problems, fmt.Errorf("invalid value %q for web: %w", value, err))
			}
		default:
			problems = append(problems, s.Set(key, value))
		}
	}
	problems = append(problems, s.checkSystem())
	network := Network{Port: int(s.Port), AnyPort: stored.Port == nil, Listen: s.Listen.Host(), Relay: string(s.Relay), Discover: s.Discover}
	return Machine{network, int(web), int64(s.MaxSend), int64(s.MaxRecv), stored.Folders}, cmp.Or(problems...)
}

// MachineValues returns the settings by key. One that is not set is "".
func MachineValues(s machine.Settings) map[string]string {
	values := map[string]string{"name": s.Name, "listen": s.Listen, "relay": s.Relay, "max-send": string(s.MaxSend), "max-recv": string(s.MaxRecv)}
	for key, port := range map[string]*int{"port": s.Port, "web": s.Web} {
		if values[key] = ""; port != nil {
			values[key] = strconv.Itoa(*port)
		}
	}
	if values["discover"] = ""; s.Discover {
		values["discover"] = "true"
	}
	return values
}

// SetMachine sets one of the MachineKeys, and checks the result. An empty value restores the default.
func SetMachine(s *machine.Settings, key, value string) (err error) {
	switch key {
	case "name":
		s.Name = value
	case "listen":
		s.Listen = value
	case "relay":
		s.Relay = value
	case "max-send":
		s.MaxSend = machine.Size(value)
	case "max-recv":
		s.MaxRecv = machine.Size(value)
	case "port":
		s.Port, err = optionalPort(value)
	case "web":
		s.Web, err = optionalPort(value)
	case "discover":
		if s.Discover, err = strconv.ParseBool(cmp.Or(value, "false")); err != nil {
			err = errors.New("want true or false")
		} else if s.Discover {
			err = discover.Available()
		}
	default:
		return fmt.Errorf("a machine has no setting %s", display.Name(key))
	}
	if err != nil {
		return fmt.Errorf("invalid value %q for %s: %w", value, key, err)
	}
	_, err = checkMachine(*s)
	return err
}

func optionalPort(value string) (*int, error) {
	if value == "" {
		return nil, nil
	}
	var p Port
	err := p.Set(value)
	return (*int)(&p), err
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
