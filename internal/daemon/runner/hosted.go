package runner

import (
	"cmp"
	"context"
	"errors"
	"os"

	"resonate/internal/daemon/config"
	"resonate/internal/folder"
	"resonate/internal/node"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
	"resonate/internal/ui/notify"
	"resonate/syncproto/sshconn"
)

// Hosting is what a folder gets from the host that runs it.
type Hosting struct {
	Network config.Network
	Port    *node.Port
	Limit   *sshconn.Limit
	Notices *notify.Notifier
	Hangups <-chan os.Signal // each one reloads the configuration
	// Watch is called for each node that the folder opens, once its socket is open. It returns when ctx is done. ping
	// returns when the node's loop has answered.
	Watch func(ctx context.Context, ping func(context.Context) error)
}

// ErrGone means that the marker of a folder is missing.
var ErrGone = errors.New("the folder is missing")

// OpenHosted is Open for the host, and the configuration with that name. Only that file counts: the host's variables
// would apply to all its folders. The folder must have a node already, so that a missing one is never made again.
func OpenHosted(name string, with Hosting, env func(string) string) (*Folder, error) {
	flags := config.New()
	flags.Config = name
	f, err := Open("", flags, Daemon, func(variable string) string {
		if config.IsVariable(variable) {
			return ""
		}
		return env(variable)
	})
	if err != nil {
		return nil, err
	}
	f.hosting = &with
	switch dir := f.Settings.Dir; {
	case f.Settings.Mount.Path != "":
		return nil, errMount(dir)
	case locate.HasMarker(dir):
		return f, nil
	case locate.WasSynced(dir, f.Homes.State):
		return nil, failure.New(display.Name(dir), ErrGone, "mount its disk, or put it back; see: resonate status -all")
	default:
		return nil, failure.New(display.Name(dir), errors.New("it is not a synced folder"), "make it one with: resonate start "+display.ShellPath(dir))
	}
}

// errMount refuses a mount in the host.
func errMount(dir string) error {
	return failure.New(display.Name(dir), errors.New("a folder with a mount needs a process of its own"), "run: resonate start "+display.ShellPath(dir))
}

// shareWithHost gives a node the host's port and limit, and the machine's settings where the folder has none.
func (f *Folder) shareWithHost(o *node.Options) {
	if f.hosting == nil {
		return
	}
	machine := f.hosting.Network
	o.Shared, o.Limit = f.hosting.Port, f.hosting.Limit
	o.Discover = o.Discover || machine.Discover && !f.Settings.Has("discover")
	if relay := f.machineRelay(); o.Relay == "" && relay != "" {
		o.Relay, o.RelayConfigured = relay, true
	}
}

// machineRelay returns the relay that a folder without one in its configuration takes from the host, or "". A relay
// that the folder has joined through comes first.
func (f *Folder) machineRelay() string {
	if f.hosting == nil {
		return ""
	}
	if state, err := folder.StateOf(f.Settings.Dir, f.Homes.State); err != nil || node.RememberedRelay(state) != "" {
		return ""
	}
	return f.hosting.Network.Relay
}

// configureRelay applies a changed relay to a running node.
func (f *Folder) configureRelay(n *node.Node, s *config.Settings) error {
	return n.ConfigureRelay(cmp.Or(string(s.Relay), f.machineRelay()))
}
