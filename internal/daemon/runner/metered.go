package runner

import (
	"resonate/internal/node"
	"resonate/pkg/sys/logind"
	"resonate/pkg/sys/metered"
)

// systemMeter is shared by the folders of a host.
var systemMeter metered.Monitor

// metered reads the machine's setting each time, so that it also reaches passes, and folders outside the host.
func (f *Folder) metered() node.Metered {
	switch on, isSet := f.Homes.Metered(); {
	case on:
		return node.MeteredAll
	case !isSet && systemMeter.Metered(logind.SystemBus(f.env)):
		return node.MeteredOutside
	}
	return node.MeteredNone
}
