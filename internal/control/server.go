package control

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"reflect"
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
	s := &server{d: of.Daemon, c: of.Cluster, u: of.Store, p: of.Process, log: log, mux: http.NewServeMux()}
	s.routes()
	s.loginRoutes(of.Logins)
	s.deviceRoutes(of.Devices)
	s.lockRoutes(of.Locker)
	s.directoryRoute(of.Locker)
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

type server struct {
	d   Daemon
	c   Cluster
	u   StoreUser
	p   Process
	log *slog.Logger
	mux *http.ServeMux
}

// call is one call of the API. It reads its parameters from r.Form, and returns the response.
type call func(r *http.Request) (any, error)

func (s *server) get(route string, c call)  { s.mux.HandleFunc("GET "+route, s.answer(c)) }
func (s *server) post(route string, c call) { s.mux.HandleFunc("POST "+route, s.answer(c)) }

func (s *server) routes() {
	s.get(routeStatus, s.status)
	s.post(routeWait, s.wait)
	s.post(routeWhole, with("path", s.d.AwaitWhole))
	s.get(routeHistory, with("path", s.d.History))
	s.get(routeHeld, without(s.held))
	s.post(routeApprove, counting("path", s.d.Approve))
	s.post(routeRevert, counting("path", s.revert))
	s.post(routePause, s.pause)
	s.post(routeResume, s.resume)
	s.get(routeTree, s.tree)
	s.get(routeWhy, s.why)
	s.mux.HandleFunc("POST "+routeCheck, s.check)
	s.mux.HandleFunc("GET "+routeEvents, s.events)
	s.post(routeAudit, without(s.d.Audit))
	s.get(routeIgnored, without(s.d.Ignored))
	s.post(routeIgnore, counting("pattern", s.d.Ignore))
	s.post(routeUnignore, counting("pattern", s.d.Unignore))
	s.get(routeOwnRules, without(s.d.OwnRules))
	s.post(routeComments, func(r *http.Request) (any, error) {
		return struct{}{}, s.d.CommentOwnRules(r.Context(), r.Form["line"])
	})
	s.resolverRoutes(s.d)
	s.pinRoutes(s.d)
	s.lostRoutes(s.d)
	s.selectionRoutes(s.d)
	s.historyRoutes(s.d)
	s.deletedRoutes(s.d)
	s.historyBrowserRoutes(s.d)
	s.versionRoute(s.d)
	s.browseRoute(s.d)
	s.listingRoute(s.d)
	s.clusterRoutes(s.c)
	s.storeRoutes(s.u)
	s.processRoutes(s.p)
}

// answer returns the handler of a call. It limits and parses the request, and writes the result or the error.
func (s *server) answer(c call) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		r.Body = http.MaxBytesReader(w, r.Body, maxBodyBytes)
		// The server's ReadTimeout would also interrupt a long wait.
		rc := http.NewResponseController(w)
		_ = rc.SetReadDeadline(time.Now().Add(bodyTimeout))
		var v any
		err := r.ParseForm()
		_ = rc.SetReadDeadline(time.Time{})
		if err != nil {
			err = fmt.Errorf("read request: %w: %w", err, ErrBadArgument)
		} else {
			v, err = c(r)
		}
		status := http.StatusOK
		if err != nil {
			v, status = encodeError(err)
		} else if list := reflect.ValueOf(v); list.Kind() == reflect.Slice && list.IsNil() {
			v = []any{} // an empty list is [], never null
		}
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(status)
		if err := json.NewEncoder(w).Encode(v); err != nil && r.Context().Err() == nil {
			s.log.Warn("could not answer a control call", "call", r.URL.Path, "err", err)
		}
	}
}

func (s *server) status(r *http.Request) (any, error) {
	st, err := s.d.Status(r.Context())
	if err == nil {
		st.Conflicts, err = s.d.CountConflicts(r.Context())
	}
	s.c.AddStatus(&st)
	if st.State == "forgotten" {
		st.Locks = "" // nothing syncs, with or without them
	}
	s.p.addStatus(&st)
	st.addActions()
	// Scripts iterate over these: an empty list is [], never null.
	st.Peers, st.Held, st.Problems, st.Untaken = notNil(st.Peers), notNil(st.Held), notNil(st.Problems), notNil(st.Untaken)
	return st, err
}

var errDetached = errors.New("the folder is no longer shared with this machine, so no file could be fetched, and nothing was undone: keep your changes, or join the folder again")

// membership returns a status that says whether the node is detached.
func (s *server) membership(ctx context.Context) (Status, error) {
	st, err := s.d.Status(ctx)
	if err == nil {
		s.c.AddStatus(&st)
	}
	return st, err
}

// held lists the held changes with the decisions that are open.
func (s *server) held(ctx context.Context) ([]Held, error) {
	list, err := s.d.Held(ctx)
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
	return s.d.Revert(ctx, paths)
}

// wait takes "path", "majority" and "timeout" (a Go duration). The daemon applies the timeout, so that its response can
// say what is missing.
func (s *server) wait(r *http.Request) (any, error) {
	ctx := r.Context()
	if t := r.Form.Get("timeout"); t != "" {
		d, err := time.ParseDuration(t)
		if err != nil {
			return nil, fmt.Errorf("read timeout %q: %w: %w", t, err, ErrBadArgument)
		}
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, d)
		defer cancel()
	}
	wait := s.u.WaitStored
	if r.Form.Get("majority") == "true" {
		wait = s.d.WaitMajority
	}
	return struct{}{}, wait(ctx, r.Form.Get("path"))
}

// restoring makes a call that takes "path" (empty: the whole folder) and "at" (RFC 3339, or absent).
func restoring[T any](do func(context.Context, string, time.Time) (T, error)) call {
	return func(r *http.Request) (any, error) {
		if !r.Form.Has("path") {
			return nil, fmt.Errorf("restore needs a path: %w", ErrBadArgument)
		}
		var at time.Time
		if t := r.Form.Get("at"); t != "" {
			var err error
			if at, err = time.Parse(time.RFC3339Nano, t); err != nil {
				return nil, fmt.Errorf("read time: %w: %w", err, ErrBadArgument)
			}
		}
		return do(r.Context(), r.Form.Get("path"), at)
	}
}

// pause takes "for" (a Go duration; "0s" has no end).
func (s *server) pause(r *http.Request) (any, error) {
	length, err := time.ParseDuration(r.Form.Get("for"))
	if err != nil {
		return nil, fmt.Errorf("read for %q: %w: %w", r.Form.Get("for"), err, ErrBadArgument)
	}
	return s.d.Pause(r.Context(), length)
}

func (s *server) resume(r *http.Request) (any, error) {
	was, err := s.d.Resume(r.Context())
	return resumed{was}, err
}

// without makes a call that has no parameters.
func without[T any](do func(context.Context) (T, error)) call {
	return func(r *http.Request) (any, error) { return do(r.Context()) }
}

// with makes a call that has one parameter.
func with[T any](name string, do func(context.Context, string) (T, error)) call {
	return func(r *http.Request) (any, error) { return do(r.Context(), r.Form.Get(name)) }
}

// acting makes a call that has one parameter and no result.
func acting(name string, do func(context.Context, string) error) call {
	return func(r *http.Request) (any, error) { return struct{}{}, do(r.Context(), r.Form.Get(name)) }
}

// counting makes a call that takes any number of values for a parameter, and returns how many things it changed.
func counting(name string, do func(context.Context, []string) (int, error)) call {
	return func(r *http.Request) (any, error) {
		n, err := do(r.Context(), r.Form[name])
		return counted{n}, err
	}
}

func notNil[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}
