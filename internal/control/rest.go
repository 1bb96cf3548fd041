package control

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"path"
	"strconv"
	"strings"
	"time"
)

// Limits of the HTTP API.
const (
	maxRESTBody     = 16 << 10
	restBodyTimeout = 10 * time.Second
	answerTimeout   = 30 * time.Second // for the client to read a response
	restMaxTTL      = 24 * time.Hour
	restMaxWait     = 10 * time.Minute
	restTTL         = 30 * time.Second // the default
	restPage        = 100
	restMaxPage     = 1000
)

// rest serves the HTTP API for scripts, which docs/advanced/api.md describes.
type rest struct {
	d   Daemon
	l   Locker
	f   Files // nil: none
	log *slog.Logger
}

// handler adds the calls for scripts to mux, and returns the handler for all its calls.
func (s *rest) handler(mux *http.ServeMux) http.Handler {
	s.handle(mux, http.MethodPost, "/lock", s.lock)
	s.handle(mux, http.MethodPost, "/unlock", s.unlock)
	s.handle(mux, http.MethodPost, "/renew", s.renew)
	s.handle(mux, http.MethodGet, "/locks", s.locks)
	s.handle(mux, http.MethodGet, "/locks/{resource...}", s.locks)
	s.handle(mux, http.MethodGet, "/status", s.status)
	s.handle(mux, http.MethodGet, "/health", s.health)
	mux.HandleFunc("GET /metrics", s.metrics)
	if s.f != nil {
		fileRoutes(s, mux)
	}
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		f, _ := restFailureOf(fmt.Errorf("%s %s: unknown API call: %w", r.Method, r.URL.Path, ErrBadArgument))
		s.write(w, r, http.StatusNotFound, f)
	})
	return s.plainPaths(mux)
}

// plainPaths refuses writes to a path that is not clean, such as a//b. http.ServeMux would redirect them, and many
// clients would take that for success.
func (s *rest) plainPaths(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		given := r.URL.EscapedPath()
		plain := path.Clean("/" + given)
		if strings.HasSuffix(given, "/") && plain != "/" {
			plain += "/"
		}
		switch {
		case given == plain:
			next.ServeHTTP(w, r)
		case r.Method == http.MethodGet || r.Method == http.MethodHead:
			if r.URL.RawQuery != "" {
				plain += "?" + r.URL.RawQuery
			}
			http.Redirect(w, r, plain, http.StatusTemporaryRedirect)
		default:
			s.fail(w, r, fmt.Errorf("%s %.200s: a part of the path is empty, . or ..: want %.200s: %w", r.Method, given, plain, ErrBadArgument))
		}
	})
}

// handle registers answer for one method of a path, and refuses other methods with a JSON error.
func (s *rest) handle(mux *http.ServeMux, method, path string, answer func(r *http.Request, body []byte) (any, error)) {
	mux.HandleFunc(method+" "+path, func(w http.ResponseWriter, r *http.Request) {
		r.Body = http.MaxBytesReader(w, r.Body, maxRESTBody)
		// The server's ReadTimeout and WriteTimeout would also interrupt a long wait.
		rc := http.NewResponseController(w)
		_ = rc.SetReadDeadline(time.Now().Add(restBodyTimeout))
		body, err := io.ReadAll(r.Body) // the server detects a disconnect only after the whole body is read
		_ = rc.SetReadDeadline(time.Time{})
		var v any
		if err != nil {
			err = fmt.Errorf("read the body, of at most %d bytes: %w: %w", maxRESTBody, err, ErrBadArgument)
		} else {
			v, err = answer(r, body)
		}
		status := http.StatusOK
		if err != nil {
			v, status = restFailureOf(err)
		}
		s.write(w, r, status, v)
	})
	mux.HandleFunc(path, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Allow", method)
		f, _ := restFailureOf(fmt.Errorf("%s %s: want %s: %w", r.Method, path, method, ErrBadArgument))
		s.write(w, r, http.StatusMethodNotAllowed, f)
	})
}

// fail sends the response for an error.
func (s *rest) fail(w http.ResponseWriter, r *http.Request, err error) {
	f, status := restFailureOf(err)
	s.write(w, r, status, f)
}

// write sends a response, with a deadline.
func (s *rest) write(w http.ResponseWriter, r *http.Request, status int, v any) {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(answerTimeout))
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	e := json.NewEncoder(w)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil && r.Context().Err() == nil {
		s.log.Warn("could not answer a script", "call", r.URL.Path, "err", err)
	}
}

// lockBody is the body of POST /lock.
type lockBody struct {
	Resource  string   `json:"resource"`
	TTL       *seconds `json:"ttl"`
	Wait      seconds  `json:"wait"`
	RequestID string   `json:"request_id"`
	Shared    bool     `json:"shared"`
	Permits   int      `json:"permits"`
	Owner     string   `json:"owner"`
	Why       string   `json:"why"`
}

// request converts the body to a LockRequest. A script's lock is not bound to a node: any node can renew or release it.
func (b lockBody) request() (LockRequest, error) {
	on, err := ParseResource(b.Resource)
	if err != nil {
		return LockRequest{}, err
	}
	q := LockRequest{
		RequestID: b.RequestID, Resource: on, Shared: b.Shared, Permits: b.Permits, TTL: b.TTL.or(restTTL), Wait: time.Duration(b.Wait),
		Owner: b.Owner, Why: b.Why,
	}
	if q.Wait > restMaxWait {
		return q, fmt.Errorf("wait of %v: want at most %v: %w", q.Wait, restMaxWait, ErrBadArgument)
	}
	return q, cmp.Or(checkTTL(q.TTL, restMaxTTL), q.Check())
}

func (s *rest) lock(r *http.Request, body []byte) (any, error) {
	var b lockBody
	if err := decodeBody(body, &b); err != nil {
		return nil, err
	}
	q, err := b.request()
	if err != nil {
		return nil, err
	}
	lock, err := grant(r.Context(), s.l, q, false)
	return restLockOf(lock), err
}

// renewBody is the body of POST /renew.
type renewBody struct {
	LockID string   `json:"lock_id"`
	TTL    *seconds `json:"ttl"`
}

func (s *rest) renew(r *http.Request, body []byte) (any, error) {
	var b renewBody
	if err := decodeBody(body, &b); err != nil {
		return nil, err
	}
	ttl := b.TTL.or(restTTL)
	if err := errors.Join(checkTTL(ttl, restMaxTTL), checkLockID(b.LockID)); err != nil {
		return nil, err
	}
	lock, err := s.l.Renew(r.Context(), b.LockID, ttl)
	return restLockOf(lock), err
}

// unlockBody is the body of POST /unlock.
type unlockBody struct {
	LockID string `json:"lock_id"`
}

func (s *rest) unlock(r *http.Request, body []byte) (any, error) {
	var b unlockBody
	if err := decodeBody(body, &b); err != nil {
		return nil, err
	}
	if err := checkLockID(b.LockID); err != nil {
		return nil, err
	}
	return map[string]bool{"released": true}, s.l.Unlock(r.Context(), b.LockID)
}

// restLocks is a page of held and waiting locks.
type restLocks struct {
	Locks []restLock `json:"locks"`
	Total int        `json:"total"`
	More  bool       `json:"has_more"`
}

// locks lists the locks that overlap the resource in the path, or all.
func (s *rest) locks(r *http.Request, _ []byte) (any, error) {
	var on Resource
	if err := on.UnmarshalText([]byte(r.PathValue("resource"))); err != nil {
		return nil, err
	}
	limit, err := formNumber(r.URL.Query(), "limit", restPage)
	if err != nil {
		return nil, err
	}
	offset, err := formNumber(r.URL.Query(), "offset", 0)
	if err != nil {
		return nil, err
	}
	list, err := s.l.Locks(r.Context(), on)
	if err != nil {
		return nil, err
	}
	page := restLocks{Locks: []restLock{}, Total: len(list)}
	first := min(offset, len(list))
	last := first + min(limit, restMaxPage, len(list)-first)
	for _, l := range list[first:last] {
		page.Locks = append(page.Locks, restLockOf(l))
	}
	page.More = last < len(list)
	return page, nil
}

func formNumber(form url.Values, name string, otherwise int) (int, error) {
	text := form.Get(name)
	if text == "" {
		return otherwise, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 0 {
		return 0, fmt.Errorf("read %s %q: want a number: %w", name, text, ErrBadArgument)
	}
	return n, nil
}

// restStatus is the state of this node and of the lock service.
type restStatus struct {
	Node    string `json:"node"`
	Version string `json:"version"`
	State   string `json:"state"` // as in resonate status
	Locks   Quorum `json:"locks"`
}

func (s *rest) status(r *http.Request, _ []byte) (any, error) {
	st, err := s.d.Status(r.Context())
	if err != nil {
		return nil, err
	}
	q, err := s.l.Quorum(r.Context())
	q.Voters = notNil(q.Voters)
	return restStatus{st.Node, st.Version, st.State, q}, err
}

// health succeeds if locks are available.
func (s *rest) health(r *http.Request, _ []byte) (any, error) {
	q, err := s.l.Quorum(r.Context())
	if err == nil && !q.Majority {
		err = ErrNoMajority
		if q.Line != "" {
			err = fmt.Errorf("%w: %s", ErrNoMajority, q.Line)
		}
	}
	return map[string]string{"health": "ok"}, err
}
