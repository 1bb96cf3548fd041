package config

import (
	"errors"
	"net"
	"strings"

	"resonate/internal/network/portmap"
)

// PublicKey is the machine's setting for its public address.
const PublicKey = "public"

// publicAddress is a flag value: auto, auto,NAME or HOST:PORT.
type publicAddress portmap.Setting

func (p *publicAddress) String() string {
	if p.Auto {
		return strings.TrimSuffix("auto,"+p.Name, ",")
	}
	return p.Address
}

func (p *publicAddress) Set(text string) error {
	const maxName = 240 // with its port, it has to fit into a profile
	first, name, named := strings.Cut(text, ",")
	host, _, _ := net.SplitHostPort(text)
	switch {
	case len(text) > maxName:
		return errors.New("it is too long")
	case first == "auto" && (!named || hostName.MatchString(name)):
		*p = publicAddress{Auto: true, Name: name}
	case CheckAddress(text) == nil && (hostName.MatchString(host) || net.ParseIP(host) != nil):
		*p = publicAddress{Address: text}
	default:
		return errors.New("want auto, auto,NAME with a dynamic DNS name, or the HOST:PORT that you have forwarded; " +
			"an empty value turns it off")
	}
	return nil
}
