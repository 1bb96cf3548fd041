// Package web serves the page on which a user sees and manages their folders. It queries the daemons through their
// control sockets, and only while a page is open. The page, in static, is plain JavaScript modules without a build
// step.
package web

import (
	"cmp"
	"context"
	"embed"
	"encoding/json"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"

	"resonate/internal/control"
	"resonate/internal/ui/web/signin"
)

//go:embed static
var static embed.FS

// Options provide the folders that the page shows.
type Options struct {
	// Sockets returns the control sockets of the user's daemons, including stopped ones.
	Sockets func() []string
	// Past returns a limited number of a folder's recent changes, the newest last.
	Past func(ctx context.Context, client *control.Client, most int) ([]control.Event, error)
	// Folders returns all synced folders of the user. If it is nil, the page shows only those with a running daemon.
	Folders func(ctx context.Context) []Folder
	// Manager adds, starts, stops and removes folders. If it is nil, the page cannot.
	Manager Manager
	// Metrics, if not nil, serves /metrics. It checks its own token.
	Metrics http.Handler
	// Address is the loopback HOST:PORT of the page. If it is "", a free port is used.
	Address string
	// SignIns is the machine's directory, which has the signed-in browsers. If it is "", sign-ins end with the process.
	SignIns string
	// Place is where Link leads: what follows "#" in the page's address there. If it is "", that is the first screen.
	Place string
}

// A Folder is one of the user's synced folders.
type Folder struct {
	Path   string `json:"path"`
	Socket string `json:"-"`               // of its daemon
	Start  string `json:"start,omitempty"` // the command that starts its daemon; "" if the daemon runs

	Missing bool   `json:"missing,omitempty"`  // it was synced here, but its marker is gone
	MovedTo string `json:"moved_to,omitempty"` // where a missing folder is now; Start then continues there
	Witness bool   `json:"witness,omitempty"`  // it has no files, and only votes on locks
	Failure string `json:"failure,omitempty"`  // why it could not be examined
	Restart string `json:"-"`                  // the command that restarts its running daemon
	Forget  string `json:"-"`                  // the command that gives it up
}

// A Server serves the page on a loopback address. Each of its links signs in the first browser that opens it.
type Server struct {
	o       Options
	ln      net.Listener
	link    string // the first one
	signIns *signin.Store

	links     tickets[struct{}]
	downloads tickets[download]

	pages atomic.Int32 // how many are open

	conflicts snapshot[[]control.Conflict]
	history   snapshot[control.AllHistory]
	deleted   snapshot[control.DeletedFiles]

	mu     sync.Mutex
	listed []string // the sockets of the folders that were last listed as running
}

// Listen returns a server on a loopback port.
func Listen(o Options) (*Server, error) {
	ln, err := control.ListenLoopback(cmp.Or(o.Address, "127.0.0.1:0"))
	if err != nil {
		return nil, fmt.Errorf("show the page: %w", err)
	}
	s := &Server{o: o, ln: ln, signIns: signin.New(o.SignIns, ln.Addr().String())}
	s.link = s.NewLink() + o.Place
	return s, nil
}

// Link returns the one-time URL of the page. The secret is in the fragment, which browsers do not send.
func (s *Server) Link() string { return s.link }

// NewLink returns a further one-time URL, for another browser. A place may be appended, as in Options.
func (s *Server) NewLink() string {
	return fmt.Sprintf("http://%s/#%s", s.Address(), s.links.issue(struct{}{}))
}

// Address returns the HOST:PORT of the page.
func (s *Server) Address() string { return s.ln.Addr().String() }

// Serve serves the page until ctx is done, which is no error.
func (s *Server) Serve(ctx context.Context) error {
	defer s.endSignIns()
	if err := control.RunServer(ctx, s.ln, &http.Server{Handler: s.handler()}); err != nil {
		return fmt.Errorf("show the page: %w", err)
	}
	return nil
}

func (s *Server) handler() http.Handler {
	files, err := fs.Sub(static, "static")
	if err != nil {
		panic(err) // the directory is embedded
	}
	mux := http.NewServeMux()
	mux.Handle("GET /", http.FileServerFS(files)) // the static files are public
	s.signInRoutes(mux)
	mux.HandleFunc("GET /folders", s.whileKnown(s.stream))
	s.folderRoutes(mux)
	if s.o.Metrics != nil {
		mux.Handle("GET /metrics", s.o.Metrics)
	}
	if s.o.Manager != nil {
		for route, call := range CallsOf(s.o.Manager) {
			if slices.Contains(typedPaths, route) {
				call = call.withTypedPath()
			}
			mux.HandleFunc(route, s.known(call.serve))
		}
	}
	return guarded(mux)
}

// answer sends JSON.
func answer(w http.ResponseWriter, status int, v any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(v) // fails only if the browser has gone
}

// refuse sends an error, in the same form as the daemons.
func refuse(w http.ResponseWriter, status int, err error) {
	answer(w, status, map[string]string{"message": control.ErrorText(err)})
}
