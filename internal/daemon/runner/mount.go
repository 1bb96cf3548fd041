package runner

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"resonate/fusefs"
	"resonate/fusefs/incidents"
	"resonate/internal/control"
	"resonate/internal/daemon/config"
	"resonate/internal/engine/replica"
	"resonate/internal/node"
)

// A mount is the mount of a daemon.
type mount struct {
	*node.MountedFolder
	guest     bool
	settings  *config.Settings
	log       *slog.Logger
	incidents *incidents.Log
	at        atomic.Pointer[string] // the mount point; nil: nothing is mounted
}

func newMount(s *config.Settings, n *node.Node, log *slog.Logger) *mount {
	return &mount{
		MountedFolder: n.Mounted(replica.SyncLevel(s.Mount.Publish)), guest: n.Replica().IsGuest(),
		settings: s, log: log, incidents: incidents.New(log),
	}
}

// serve mounts the folder, and unmounts it when ctx is done. The node has to run until it returns.
func (m *mount) serve(ctx context.Context) error {
	s := m.settings
	at, err := s.Mount.Mountpoint(s.Dir)
	if err != nil {
		return err
	}
	mounted, err := fusefs.New(fusefs.Options{
		Dir: at, BackingDir: s.Dir, Folder: m.MountedFolder, Lazy: s.Mount.Lazy, Inodes: m.InodesFile(), Lockers: m.LockersFile(),
		ReadOnly: s.Mount.ReadOnly || m.guest, AllowOther: s.Mount.AllowOther, Incidents: m.incidents,
		WriteWait: time.Duration(s.Mount.Wait), NameWait: cmp.Or(min(NameWait, time.Duration(s.Mount.Wait)), NameWait), Log: m.log,
	})
	if err != nil {
		return err
	}
	m.at.Store(&at)
	m.log.Info("Mounted at "+at, "dir", s.Dir)
	var ends sync.WaitGroup
	defer ends.Wait()
	whileMounted, unmounted := context.WithCancel(context.WithoutCancel(ctx))
	defer unmounted()
	ends.Go(func() { m.Run(whileMounted) })
	return mounted.Run(ctx)
}

// status returns the fields of control.Status about the mount.
func (m *mount) status() (at string, errs []control.Problem) {
	if p := m.at.Load(); p != nil {
		at = *p
	}
	for _, i := range m.incidents.Latest() {
		errs = append(errs, control.Problem{
			Path: i.Path, Cause: i.Result + ": " + i.Cause, Since: i.At,
			Remedy: "at " + i.At.Format(time.DateTime) + "; check that the program has saved its work",
		})
	}
	return at, errs
}
