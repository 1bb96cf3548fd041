package control

import (
	"context"
	"encoding/json"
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

// Serve serves the control API and the HTTP API on ln until ctx is done, and closes ln. c, l and f may be nil. Calls in
// progress are cancelled with ctx. It returns nil after ctx is done, or else the error that stopped it.
func Serve(ctx context.Context, ln net.Listener, d Daemon, c Cluster, l Locker, f Files, log *slog.Logger) error {
	if l == nil {
		l = noLocks{}
	}
	s := &server{d: d, c: c, log: log}
	own := s.routes()
	lockRoutes(s, own, l)
	mux := http.NewServeMux()
	mux.Handle("/v1/", own)
	scripts := &rest{d: d, l: l, f: f, log: log}
	restRoutes(scripts, mux)
	if err := serve(ctx, ln, scripts.plainPaths(mux), log); err != nil {
		return fmt.Errorf("serve the control socket: %w", err)
	}
	return nil
}

// serve runs h on ln. It returns nil when ctx is done, or else the error that stopped it.
func serve(ctx context.Context, ln net.Listener, h http.Handler, log *slog.Logger) error {
	var clients sync.WaitGroup
	defer clients.Wait()
	hs := &http.Server{
		Handler:           trackClients(h),
		ConnContext:       func(ctx context.Context, conn net.Conn) context.Context { return withClient(ctx, conn, &clients) },
		MaxHeaderBytes:    maxHeaderBytes,
		ReadHeaderTimeout: headerTimeout,
		IdleTimeout:       idleTimeout,
		BaseContext:       func(net.Listener) context.Context { return ctx },
		ErrorLog:          slog.NewLogLogger(log.Handler(), slog.LevelWarn),
	}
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
	c   Cluster // nil: none
	log *slog.Logger
}

// call is one call of the API. It reads its parameters from r.Form, and returns the response.
type call func(r *http.Request) (any, error)

func (s *server) routes() *http.ServeMux {
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+routeStatus, s.answer(s.status))
	mux.HandleFunc("POST "+routeWait, s.answer(s.wait))
	mux.HandleFunc("GET "+routeHistory, s.answer(s.history))
	mux.HandleFunc("POST "+routeRestore, s.answer(restoring(s.d.Restore)))
	mux.HandleFunc("GET "+routeHeld, s.answer(s.held))
	mux.HandleFunc("POST "+routeApprove, s.answer(s.onPaths(s.d.Approve)))
	mux.HandleFunc("POST "+routeRevert, s.answer(s.onPaths(s.d.Revert)))
	mux.HandleFunc("POST "+routePause, s.answer(s.pause))
	mux.HandleFunc("POST "+routeResume, s.answer(s.resume))
	mux.HandleFunc("GET "+routeTree, s.answer(s.tree))
	mux.HandleFunc("GET "+routeWhy, s.answer(s.why))
	mux.HandleFunc("POST "+routeCheck, s.check)
	mux.HandleFunc("GET "+routeEvents, s.events)
	mux.HandleFunc("POST "+routeAudit, s.answer(func(r *http.Request) (any, error) { return orError(s.d.Audit(r.Context())) }))
	mux.HandleFunc("GET "+routeIgnored, s.answer(s.ignored))
	mux.HandleFunc("POST "+routeIgnore, s.answer(onPatterns(s.d.Ignore)))
	mux.HandleFunc("POST "+routeUnignore, s.answer(onPatterns(s.d.Unignore)))
	resolverRoutes(s, mux, s.d)
	pinRoutes(s, mux, s.d)
	if d, ok := s.d.(HistoryAsker); ok {
		historyRoutes(s, mux, d)
	}
	if d, ok := s.d.(VersionReader); ok {
		versionRoute(s, mux, d)
	}
	if s.c != nil {
		clusterRoutes(s, mux, s.c)
	}
	if u, ok := s.c.(RelayUser); ok {
		relayRoute(s, mux, u)
	}
	if stopper, ok := s.c.(Stopper); ok {
		stopRoute(mux, stopper)
	}
	if configurer, ok := s.c.(Configurer); ok {
		settingsRoute(s, mux, configurer)
	}
	if offerer, ok := s.c.(Offerer); ok {
		offersRoute(s, mux, offerer)
	}
	if syncer, ok := s.c.(Syncer); ok {
		syncRoute(s, mux, syncer)
	}
	return mux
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
	if u, ok := s.c.(RelayUser); ok {
		st.Relay = u.Relay()
	}
	if offerer, ok := s.c.(Offerer); ok {
		st.Offers = offerer.Offers()
	}
	// Scripts iterate over these: an empty list is [], never null.
	st.Peers, st.Held, st.Problems, st.Untaken = notNil(st.Peers), notNil(st.Held), notNil(st.Problems), notNil(st.Untaken)
	return st, err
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
	wait := s.d.Wait
	if r.Form.Get("majority") == "true" {
		wait = s.d.WaitMajority
	}
	return struct{}{}, wait(ctx, r.Form.Get("path"))
}

func (s *server) history(r *http.Request) (any, error) {
	kept, err := s.d.History(r.Context(), r.Form.Get("path"))
	return notNil(kept), err
}

// restoring makes a call that takes "path" (empty: the whole folder) and "at" (RFC 3339, or absent).
func restoring[T any](do func(context.Context, string, time.Time) (T, error)) call {
	return func(r *http.Request) (any, error) {
		path := r.Form.Get("path")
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
		return orError(do(r.Context(), path, at))
	}
}

func (s *server) held(r *http.Request) (any, error) {
	held, err := s.d.Held(r.Context())
	return notNil(held), err
}

// onPaths makes a call of Approve or Revert, whose paths come as any number of "path" values.
func (s *server) onPaths(do func(context.Context, []string) (int, error)) call {
	return func(r *http.Request) (any, error) {
		n, err := do(r.Context(), r.Form["path"])
		return counted{n}, err
	}
}

// pause takes "for" (a Go duration; "0s" has no end).
func (s *server) pause(r *http.Request) (any, error) {
	length, err := time.ParseDuration(r.Form.Get("for"))
	if err != nil {
		return nil, fmt.Errorf("read for %q: %w: %w", r.Form.Get("for"), err, ErrBadArgument)
	}
	return orError(s.d.Pause(r.Context(), length))
}

func (s *server) resume(r *http.Request) (any, error) {
	was, err := s.d.Resume(r.Context())
	return resumed{was}, err
}

func (s *server) ignored(r *http.Request) (any, error) {
	patterns, err := s.d.Ignored(r.Context())
	return notNil(patterns), err
}

// onPatterns makes a call of Ignore or Unignore, whose patterns come as any number of "pattern" values.
func onPatterns(do func(context.Context, []string) (int, error)) call {
	return func(r *http.Request) (any, error) {
		n, err := do(r.Context(), r.Form["pattern"])
		return counted{n}, err
	}
}

func notNil[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}

func orError[T any](v T, err error) (any, error) { return v, err }
