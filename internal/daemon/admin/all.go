package admin

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"resonate/internal/control"
)

// An Outcome is what an action on all folders has done to one.
type Outcome struct {
	Path      string
	Paused    *control.Paused // by PauseAll
	WasPaused bool            // before ResumeAll
	Left      Leftovers       // by PrepareStopAll
	Err       error
}

// PauseAll pauses each folder that has a daemon, for a length of time or, with 0, until it is resumed.
func (m *Manager) PauseAll(ctx context.Context, length time.Duration) ([]Outcome, error) {
	return m.withAll(ctx, func(ctx context.Context, client *control.Client, o *Outcome) error {
		paused, err := control.Pause(ctx, client, length)
		if err == nil {
			o.Paused = &paused
		}
		return err
	})
}

// ResumeAll resumes each folder that has a daemon.
func (m *Manager) ResumeAll(ctx context.Context) ([]Outcome, error) {
	return m.withAll(ctx, func(ctx context.Context, client *control.Client, o *Outcome) (err error) {
		o.WasPaused, err = control.Resume(ctx, client)
		return err
	})
}

// StopAll stops the host, and then the daemons of all other folders. It returns the latter, and whether a host ran.
func (m *Manager) StopAll(ctx context.Context) (others []Outcome, hostRan bool, err error) {
	err = m.host().Exit(ctx)
	if hostRan = err == nil; ifRunning(err) != nil {
		return nil, false, err
	}
	others, err = m.withAll(ctx, func(ctx context.Context, client *control.Client, _ *Outcome) error { return client.Stop(ctx) })
	return others, hostRan, err
}

// withAll calls do with the daemons of all folders at once, so that one that is stuck delays no other. Witnesses have
// no folder, and are left out.
func (m *Manager) withAll(ctx context.Context, do func(context.Context, *control.Client, *Outcome) error) ([]Outcome, error) {
	folders := m.homes.Lister(m.env("HOME")).List(ctx)
	all := make([]Outcome, len(folders))
	var calls sync.WaitGroup
	for i, f := range folders {
		o := &all[i]
		if o.Path, o.Err = f.Path, f.Err; f.Witness || f.Socket == "" && f.Err == nil {
			o.Err = control.ErrNoDaemon
		}
		if o.Err != nil {
			continue
		}
		calls.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, stopTimeout)
			defer cancel()
			var client *control.Client
			if client, o.Err = control.Dial(ctx, f.Socket); o.Err == nil {
				defer client.Close()
				o.Err = do(ctx, client, o)
			}
		})
	}
	calls.Wait()
	return slices.DeleteFunc(all, func(o Outcome) bool { return errors.Is(o.Err, control.ErrNoDaemon) }), ctx.Err()
}
