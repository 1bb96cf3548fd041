package config

import (
	"flag"

	"resonate/internal/relay"
	"resonate/node"
)

// RelayAddress is a flag value: the address of a relay, or node.RelayOff.
type RelayAddress string

func (a *RelayAddress) String() string { return string(*a) }

func (a *RelayAddress) Set(text string) error {
	if text != node.RelayOff {
		if _, err := relay.ParseAddress(text); err != nil {
			return err
		}
	}
	*a = RelayAddress(text)
	return nil
}

// RelayInFile reports whether the relay is set by the configuration file.
func (s *Settings) RelayInFile() bool { return s.from["relay"].from == fromFile }

// CheckJoinAddress validates an address that resonate invite has printed: HOST:PORT, or that of a relay.
func CheckJoinAddress(text string) error {
	if relay.IsAddress(text) {
		_, err := relay.ParseAddress(text)
		return err
	}
	return CheckAddress(text)
}

// SizeVar defines a flag for a number of bytes, such as 10MiB.
func SizeVar(set *flag.FlagSet, p *int64, name, usage string) { set.Var((*size)(p), name, usage) }
