// Package web shows all folders of one user on a page in a browser: what is wrong with them, what changes, and how to
// undo it. It asks their daemons through their control sockets, and only while a page is open. The page itself, in
// static, is plain modules that a browser takes as they are.
package web

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"resonate/control"
)

//go:embed static
var static embed.FS

// Options say what is shown.
type Options struct {
	// Sockets returns where the user's daemons listen for commands, whether they still run or not.
	Sockets func() []string
	// Past returns what has changed in a daemon's folder lately, the newest last, at most so many.
	Past func(ctx context.Context, client *control.Client, most int) ([]control.Event, error)
	// Folders returns all synced folders of the user. If it is nil, the page shows only those with a running daemon.
	Folders func(ctx context.Context) []Folder
	// Manager adds, starts, stops and removes folders. If it is nil, the page cannot.
	Manager Manager
}

// A Folder is one of the user's synced folders.
type Folder struct {
	Path   string `json:"path"`
	Socket string `json:"-"`               // of its daemon
	Start  string `json:"start,omitempty"` // the command that starts its daemon; "" if the daemon runs
}

// A Server shows the page on one address of this machine. Whoever opens its link first is let in, and nobody else.
type Server struct {
	o  Options
	ln net.Listener

	pages atomic.Int32 // how many are open

	conflicts snapshot[[]control.Conflict]
	history   snapshot[control.AllHistory]

	mu     sync.Mutex
	secret string // of the link; "": it has served
	token  string // that requests of the page have with them
}

// Listen makes a server on a free port of this machine, which nobody else can reach.
func Listen(o Options) (*Server, error) {
	ln, err := control.ListenLoopback("127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("show the page: %w", err)
	}
	return &Server{o: o, ln: ln, secret: rand.Text(), token: rand.Text()}, nil
}

// Link is what opens the page, once. What stands behind the # is seen by the page alone: a browser sends it to nobody.
func (s *Server) Link() string { return fmt.Sprintf("http://%s/#%s", s.ln.Addr(), s.secret) }

// endTimeout is what requests in progress get to end.
const endTimeout = 300 * time.Millisecond

// Serve answers the browser until ctx ends, which is no error.
func (s *Server) Serve(ctx context.Context) error {
	hs := &http.Server{
		Handler:           s.handler(),
		ReadHeaderTimeout: 5 * time.Second,
		IdleTimeout:       2 * time.Minute,
		MaxHeaderBytes:    16 << 10,
		BaseContext:       func(net.Listener) context.Context { return ctx },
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
	err := hs.Serve(s.ln)
	if stop() {
		hs.Close()
		return fmt.Errorf("show the page: %w", err)
	}
	<-ended
	return nil
}

func (s *Server) handler() http.Handler {
	files, err := fs.Sub(static, "static")
	if err != nil {
		panic(err) // the folder is in the program
	}
	mux := http.NewServeMux()
	mux.Handle("GET /", http.FileServerFS(files)) // which is no secret
	mux.HandleFunc("POST /enter", s.enter)
	mux.HandleFunc("GET /folders", s.known(s.stream))
	s.folderRoutes(mux)
	s.manageRoutes(mux)
	return guarded(mux)
}

// enter takes the secret of the link, which serves once, and answers with the token that all requests need.
func (s *Server) enter(w http.ResponseWriter, r *http.Request) {
	given, err := io.ReadAll(io.LimitReader(r.Body, 256))
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil || s.secret == "" || subtle.ConstantTimeCompare(given, []byte(s.secret)) != 1 {
		refuse(w, http.StatusForbidden, errors.New("this link has already been used: run resonate web again for a new one"))
		return
	}
	s.secret = ""
	answer(w, map[string]string{"token": s.token})
}

// answer sends JSON.
func answer(w http.ResponseWriter, v any) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(v) // else the browser has gone
}

// refuse tells what went wrong, as the daemons do.
func refuse(w http.ResponseWriter, status int, err error) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(map[string]string{"message": control.Words(err)})
}
