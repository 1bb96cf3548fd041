package hooks

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"reflect"
	"slices"
	"sync"
	"time"

	"resonate/internal/control"
	"resonate/internal/daemon/child"
	"resonate/internal/daemon/service"
	"resonate/internal/folder/statefile"
	"resonate/internal/ui/display"
	"resonate/internal/ui/terminal"
	"resonate/pkg/fs/pathwatch"
	"resonate/pkg/timers"
)

// A hook that has failed runs again after a pause that doubles from firstRetry to lastRetry.
const (
	firstRetry = 10 * time.Second
	lastRetry  = 10 * time.Minute
)

// trimInterval is how often the size of a hook's log is checked.
const trimInterval = time.Minute

// A Source is the node whose changes set off the hooks. Its methods are as Events and AwaitWhole of control.Daemon.
type Source interface {
	Changes(ctx context.Context, report func(control.Event) error) error
	AwaitWhole(ctx context.Context, path string) (state string, err error)
}

// A Set runs the hooks of one folder. Each runs by itself, so that a slow one delays no other.
type Set struct {
	dir, state string
	source     Source
	log        *slog.Logger
	execute    func(context.Context, Hook) (output string, err error)
	reloads    chan chan error

	mu      sync.Mutex // guards the following, and the status of each worker
	workers []*worker  // only Run changes the list
	broken  error      // why the hooks cannot be read
}

// A worker runs one hook.
type worker struct {
	Hook
	trigger *Trigger
	status  control.Hook
	stop    func() // returns when it has stopped
}

// New returns the Set for the folder dir, whose node has that state directory.
func New(dir, state string, source Source, log *slog.Logger) *Set {
	s := &Set{dir: dir, state: state, source: source, log: log, reloads: make(chan chan error)}
	s.execute = s.runCommand
	return s
}

// Run runs the hooks until ctx is done, and then ends their commands.
func (s *Set) Run(ctx context.Context) {
	var parts sync.WaitGroup
	defer parts.Wait()
	listen := sync.OnceFunc(func() { parts.Go(func() { s.listen(ctx) }) })
	for answer := make(chan error, 1); ; {
		if answer <- s.load(ctx, &parts); len(s.workers) > 0 { // a listener has a cost for each change
			listen()
		}
		select {
		case answer = <-s.reloads:
		case <-ctx.Done():
			return
		}
	}
}

// Reload has Run read the hooks again. That ends the commands of those that are changed or removed, and retries those
// that have failed.
func (s *Set) Reload(ctx context.Context) error {
	answer := make(chan error, 1)
	select {
	case s.reloads <- answer:
		return <-answer
	case <-ctx.Done():
		return ctx.Err()
	}
}

// load makes the workers match the stored hooks.
func (s *Set) load(ctx context.Context, parts *sync.WaitGroup) error {
	all, err := List(s.state)
	workers := make([]*worker, len(all))
	for _, w := range s.workers {
		if i := slices.IndexFunc(all, func(h Hook) bool { return reflect.DeepEqual(h, w.Hook) }); i >= 0 {
			workers[i] = w
		} else {
			w.stop() // before its successor starts
		}
	}
	for i, h := range all {
		if workers[i] == nil {
			ctx, cancel := context.WithCancel(ctx)
			stopped := make(chan struct{})
			workers[i] = &worker{h, NewTrigger(h.Path, true), control.Hook{Name: h.Name, State: "waiting"}, func() { cancel(); <-stopped }}
			parts.Go(func() {
				defer close(stopped)
				s.work(ctx, workers[i])
			})
			parts.Go(func() { boundLog(ctx, outputFile(s.state, h.Name)) })
		}
	}
	s.locked(func() { s.workers, s.broken = workers, err })
	for _, w := range workers { // only now, when they get the events
		w.trigger.Fire()
	}
	return err
}

func (s *Set) locked(do func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	do()
}

// listen passes the node's events to the triggers.
func (s *Set) listen(ctx context.Context) {
	note := func(e control.Event) error {
		if e.Kind == control.EventListening { // all earlier ones were missed
			e.Kind = control.EventLost
		}
		s.locked(func() {
			for _, w := range s.workers {
				_ = w.trigger.Note(e)
			}
		})
		return nil
	}
	for ctx.Err() == nil {
		_ = s.source.Changes(ctx, note) // it fails if there are too many listeners
		_ = timers.Sleep(ctx, time.Second)
	}
}

// work runs a hook whenever the synced state differs from that of its last success, until ctx is done.
func (s *Set) work(ctx context.Context, w *worker) {
	file := statefile.HookDone.For(w.Name)
	done, _ := file.Read(s.state) // without it, the hook runs
	retry, pause := time.AfterFunc(lastRetry, w.trigger.Fire), timers.Backoff{}
	retry.Stop()
	defer retry.Stop()
	for failed := false; w.trigger.Wait(ctx) == nil; s.locked(func() { w.status.State = "idle" }) {
		s.locked(func() { w.status.State = "waiting" })
		state, err := s.source.AwaitWhole(ctx, w.Path)
		now := state + "\x00" + w.String()
		if err == nil && !failed && (now == string(done) || done == nil && state == "") {
			continue
		}
		var output string
		if err == nil {
			retry.Stop()
			s.locked(func() { w.status.State = "running" })
			_ = os.Truncate(file.Path(s.state), 0) // a run that fails or is interrupted may have undone the last success
			output, err = s.execute(ctx, w.Hook)
		}
		if err == nil {
			done = []byte(now)
			err = file.Write(s.state, done)
		}
		if ctx.Err() != nil {
			return
		}
		result := control.Hook{Name: w.Name, State: "idle", Ended: time.Now()}
		if failed = err != nil; failed {
			result.Error, result.Output = control.ErrorText(err), output
			s.log.Warn("a hook has failed", "hook", w.Name, "cause", result.Error, "output", output)
			retry.Reset(pause.Next(firstRetry, lastRetry))
		} else {
			s.log.Info("a hook has run", "hook", w.Name)
			pause.Reset()
		}
		s.locked(func() { w.status = result })
	}
}

// boundLog rotates a hook's log until ctx is done. A program that the hook has left running may print at any time.
func boundLog(ctx context.Context, path string) {
	var watch pathwatch.Watch // it lets a disk sleep
	for timers.Sleep(ctx, timers.UntilTick(trimInterval)) == nil {
		if watch.Changed(path) {
			service.TrimLog(path)
		}
	}
}

// runCommand runs the command of a hook in the folder, and returns the end of its output.
func (s *Set) runCommand(ctx context.Context, h Hook) (output string, err error) {
	p, err := child.FindIn(s.dir, h.Command)
	if err != nil {
		return "", err
	}
	late := fmt.Errorf("%s was stopped after its time limit of %s", display.Name(p.Name), display.Duration(h.timeout()))
	ctx, cancel := context.WithTimeoutCause(ctx, h.timeout(), late)
	defer cancel()
	// A program that the command leaves running inherits the output. With a pipe, it would get SIGPIPE once this
	// process no longer reads that, at the latest when the daemon restarts.
	_ = os.Truncate(outputFile(s.state, h.Name), 0) // with O_TRUNC, Windows would not write at the end of a trimmed log
	out, err := os.OpenFile(outputFile(s.state, h.Name), os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return "", err
	}
	defer out.Close()
	err = Run(ctx, p, terminal.Console{Out: out, Err: out})
	return tail(out), err
}

// Status describes the hooks. A file that cannot be read counts as one that has failed.
func (s *Set) Status() (all []control.Hook) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.broken != nil {
		all = append(all, control.Hook{Name: statefile.Hooks.Name, State: "idle", Error: s.broken.Error()})
	}
	for _, w := range s.workers {
		all = append(all, w.status)
	}
	return all
}
