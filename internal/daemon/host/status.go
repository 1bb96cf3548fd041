package host

import (
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"strings"
	"time"

	"resonate/internal/daemon/buildinfo"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/pkg/timers"
)

// Status describes a running host.
type Status struct {
	PID     int      `json:"pid"`
	Version string   `json:"version"`
	Managed bool     `json:"managed"` // a service manager has started it
	Listen  string   `json:"listen"`  // HOST:PORT for peers
	Page    string   `json:"page"`    // HOST:PORT
	Folders []Folder `json:"folders"`
}

// A Folder is the state of one folder in the host.
type Folder struct {
	Name   string `json:"name"` // of its configuration
	Path   string `json:"path"`
	State  string `json:"state"`
	Error  string `json:"error,omitempty"` // why it is Missing, Failed or Stuck
	Remedy string `json:"remedy,omitempty"`
}

// The states of a folder. One that is Missing or Failed is tried again.
const (
	Starting = "starting"
	Running  = "running"
	Stuck    = "stuck"
	Stopped  = "stopped"
	Missing  = "missing"
	Failed   = "failed"
)

// Err returns why the folder does not sync, or nil.
func (f Folder) Err() error {
	if f.Error == "" {
		return nil
	}
	return failure.New("", errors.New(f.Error), f.Remedy)
}

// At returns the folder with that path, or the zero Folder.
func (s Status) At(path string) Folder {
	for _, f := range s.Folders {
		if f.Path == path {
			return f
		}
	}
	return Folder{}
}

// Summary counts the running folders, and names the others.
func (s Status) Summary() string {
	var others []string
	for _, f := range s.Folders {
		if f.State != Running {
			others = append(others, "; "+display.Name(f.Name)+" is "+f.State)
		}
	}
	all := len(s.Folders)
	text := fmt.Sprintf("%d of %s running", all-len(others), display.Count(all, "folder", "folders"))
	return display.Truncate(text+strings.Join(others, ""), 200)
}

func (h *host) status() Status {
	h.mu.Lock()
	defer h.mu.Unlock()
	info, _ := debug.ReadBuildInfo()
	s := Status{
		PID: os.Getpid(), Version: buildinfo.Describe(info).Version, Managed: h.Manager != nil,
		Listen: h.port.shared.Addr().String(), Page: h.page.server.Address(), Folders: []Folder{},
	}
	for _, g := range h.guests {
		s.Folders = append(s.Folders, g.status())
	}
	return s
}

// notify reports to the service manager until the host stops. The host is ready before its folders are, and alive
// whatever they do: a restart would not cure a frozen disk, and the killed process would keep the other folders locked.
func (h *host) notify() {
	var warned bool
	warn := func(err error) {
		if err != nil && !warned {
			warned = true
			h.log.Warn("cannot notify the service manager", "err", err)
		}
	}
	pause, watchdog := 2*time.Second, h.Manager.Watchdog()
	if watchdog > 0 {
		pause = min(pause, watchdog/4)
	}
	last, alive := h.status().Summary(), time.Time{}
	warn(h.Manager.Ready(last))
	for timers.Sleep(h.ctx, timers.UntilTick(pause)) == nil {
		if now := h.status().Summary(); now != last {
			last = now
			warn(h.Manager.Status(now))
		}
		if watchdog > 0 && time.Since(alive) >= watchdog/4 {
			alive = time.Now()
			warn(h.Manager.Alive())
		}
	}
	warn(h.Manager.Stopping())
}
