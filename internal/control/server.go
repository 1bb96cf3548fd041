package control

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"
)

const (
	maxHeaderBytes = 16 << 10
	maxBodyBytes   = 4 << 20 // some ten thousand paths to approve
	headerTimeout  = 5 * time.Second
	bodyTimeout    = 30 * time.Second
	idleTimeout    = 2 * time.Minute
	// endTimeout is how long calls in progress may take to respond when the daemon stops.
	endTimeout = 300 * time.Millisecond
)

// Services are what a control socket serves.
type Services struct {
	Daemon  Daemon
	Cluster Cluster
	Logins  Logins
	Devices Devices
	Store   StoreUser
	Locker  Locker // nil if the node has no locks
	Files   Files
	Process Process
}

// Serve serves the control API and the HTTP API on ln until ctx is done, and closes ln. Calls in progress are cancelled
// with ctx. It returns nil after ctx is done, or else the error that stopped it.
func Serve(ctx context.Context, ln net.Listener, of Services, log *slog.Logger) error {
	if of.Locker == nil {
		of.Locker = noLocks{}
	}
	s := &server{of.Daemon, of.Cluster, of.Logins, of.Devices, of.Store, of.Locker, of.Process, log, http.NewServeMux()}
	for route, handle := range handlers {
		s.mux.HandleFunc(route, func(w http.ResponseWriter, r *http.Request) { handle(s, w, r) })
	}
	s.streamRoutes()
	mux := http.NewServeMux()
	mux.Handle("/v1/", s.mux)
	scripts := &rest{d: of.Daemon, l: of.Locker, f: of.Files, log: log}
	if err := serve(ctx, ln, scripts.handler(mux), log); err != nil {
		return fmt.Errorf("serve the control socket: %w", err)
	}
	return nil
}

// serve runs h on ln. It returns nil when ctx is done, or else the error that stopped it.
func serve(ctx context.Context, ln net.Listener, h http.Handler, log *slog.Logger) error {
	var clients sync.WaitGroup
	defer clients.Wait()
	return RunServer(ctx, ln, &http.Server{
		Handler:     trackClients(h),
		ConnContext: func(ctx context.Context, conn net.Conn) context.Context { return withClient(ctx, conn, &clients) },
		ErrorLog:    slog.NewLogLogger(log.Handler(), slog.LevelWarn),
	})
}

// RunServer sets the limits of hs and runs it on ln. It returns nil when ctx is done, or the error that stopped it.
func RunServer(ctx context.Context, ln net.Listener, hs *http.Server) error {
	hs.MaxHeaderBytes, hs.ReadHeaderTimeout, hs.IdleTimeout = maxHeaderBytes, headerTimeout, idleTimeout
	hs.BaseContext = func(net.Listener) context.Context { return ctx }
	ended := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(ended)
		grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), endTimeout)
		defer cancel()
		if hs.Shutdown(grace) != nil {
			hs.Close()
		}
	})
	err := hs.Serve(ln)
	if stop() {
		hs.Close()
		return err
	}
	<-ended
	return nil
}

// A server answers the calls. A service answers most of them by itself. The server's own methods, whose names are in
// lower case, answer those that need a check or several services.
type server struct {
	Daemon
	Cluster
	Logins
	Devices
	StoreUser
	Locker
	process Process
	log     *slog.Logger
	mux     *http.ServeMux
}

// streamRoutes adds the calls that stream or take over their connection, and therefore have their own handlers.
func (s *server) streamRoutes() {
	s.mux.HandleFunc(routeCheck, s.check)
	s.mux.HandleFunc(routeEvents, s.events)
	s.mux.HandleFunc(routeListing, s.listing)
	s.mux.HandleFunc(routeResolveMerged, s.resolveMerged)
	s.mux.HandleFunc(routeStop, s.stop)
	s.upgrade(routeConnect, s.connect)
	s.upgrade(routeConnectOffered, s.connectOffered)
	s.upgrade(routeConnectDevice, s.connectDevice)
}

func (s *server) status(ctx context.Context) (Status, error) {
	st, err := s.Status(ctx)
	if err == nil {
		st.Conflicts, err = s.CountConflicts(ctx)
	}
	s.AddStatus(&st)
	if st.State == "forgotten" {
		st.Locks = "" // nothing syncs, with or without them
	}
	s.process.addStatus(&st)
	st.addActions()
	// Scripts iterate over these: an empty list is [], never null.
	st.Peers, st.Held, st.Problems, st.Untaken = notNil(st.Peers), notNil(st.Held), notNil(st.Problems), notNil(st.Untaken)
	return st, err
}

var errDetached = errors.New("the folder is no longer shared with this machine, so no file could be fetched, and nothing was undone: keep your changes, or join the folder again")

// membership returns a status that says whether the node is detached.
func (s *server) membership(ctx context.Context) (Status, error) {
	st, err := s.Status(ctx)
	if err == nil {
		s.AddStatus(&st)
	}
	return st, err
}

// held lists the held changes with the decisions that are open.
func (s *server) held(ctx context.Context) ([]Held, error) {
	list, err := s.Held(ctx)
	if err != nil || len(list) == 0 {
		return list, err
	}
	st, err := s.membership(ctx)
	st.limitHeld(list)
	return list, err
}

// revert refuses what could only take files away, and would then wait for ever.
func (s *server) revert(ctx context.Context, paths []string) (int, error) {
	st, err := s.membership(ctx)
	if err != nil {
		return 0, err
	}
	if st.IsDetached() {
		return 0, errDetached
	}
	return s.Revert(ctx, paths)
}

func notNil[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}

// A waitRequest asks for Wait or WaitMajority. The daemon applies the timeout, so that its response can say what is
// missing.
type waitRequest struct {
	path     string
	majority bool
	timeout  string // a Go duration; "": none
}

func (q *waitRequest) fields(f *form) {
	f.field("path", &q.path)
	f.field("majority", &q.majority)
	f.field("timeout", &q.timeout)
}

func (s *server) wait(ctx context.Context, q waitRequest) error {
	if q.timeout != "" {
		d, err := time.ParseDuration(q.timeout)
		if err != nil {
			return fmt.Errorf("read timeout %q: %w: %w", q.timeout, err, ErrBadArgument)
		}
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, d)
		defer cancel()
	}
	if q.majority {
		return s.WaitMajority(ctx, q.path)
	}
	return s.WaitStored(ctx, q.path)
}
