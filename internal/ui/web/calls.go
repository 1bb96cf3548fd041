package web

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httputil"
	"slices"
	"strings"

	"resonate/internal/control"
)

// passed lists the daemon's calls that the page may make directly.
var passed = []string{
	"POST /v1/conflicts/resolve", "POST /v1/conflicts/merged", "GET /v1/held", "POST /v1/held/approve", "POST /v1/held/revert",
	"POST /v1/ignore/add", "POST /v1/pause", "POST /v1/resume", "POST /v1/locks/force",
	"POST /v1/invite", "POST /v1/invite/read-only",
	"POST /v1/invite/cancel", "POST /v1/members/forget", "POST /v1/history/restore",
	"GET /v1/tree", "GET /v1/why", "GET /v1/pins", "POST /v1/pins/add", "POST /v1/pins/remove", "GET /v1/quorum", "GET /v1/only-here",
	"POST /v1/history/restore/preview", "POST /v1/history/deleted/restore", "POST /v1/history/deleted/restore/preview",
	"GET /v1/selection", "POST /v1/selection/change",
	"GET /v1/devices", "POST /v1/devices/add", "POST /v1/devices/add/limited", "POST /v1/devices/remove",
	"POST /v1/store/prepare", "POST /v1/store/create", "POST /v1/store/join", "POST /v1/store/sync", "POST /v1/store/check",
	"POST /v1/store/resume", "POST /v1/store/remove",
}

// dial returns a client of the daemon of the folder that a request names. Close it after use.
func (s *Server) dial(r *http.Request) (*control.Client, error) {
	return s.dialFolder(r.Context(), r.PathValue("folder"))
}

func (s *Server) dialFolder(ctx context.Context, key string) (*control.Client, error) {
	socket, err := s.socketOf(key)
	if err != nil {
		return nil, err
	}
	return control.Dial(ctx, socket)
}

func (s *Server) socketOf(key string) (string, error) {
	for _, socket := range s.sockets() {
		if keyOf(socket) == key {
			return socket, nil
		}
	}
	return "", fmt.Errorf("%w for this folder: start the folder first", control.ErrNoDaemon)
}

// pass forwards a call to the daemon, and returns its response.
func (s *Server) pass(w http.ResponseWriter, r *http.Request) {
	_, call, _ := strings.Cut(r.URL.Path, "/v1/")
	call = "/v1/" + call
	if !slices.Contains(passed, r.Method+" "+call) {
		refuse(w, http.StatusNotFound, errors.New("the page has no such call"))
		return
	}
	client, err := s.dial(r)
	if err != nil {
		refuse(w, http.StatusBadGateway, err)
		return
	}
	defer client.Close()
	proxy := httputil.ReverseProxy{
		Rewrite: func(p *httputil.ProxyRequest) {
			p.Out.URL.Scheme, p.Out.URL.Host, p.Out.URL.Path, p.Out.URL.RawPath = "http", "resonate", call, ""
			p.Out.Host = ""
			p.Out.Header.Del("Authorization")
		},
		Transport:    client,
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) { refuse(w, http.StatusBadGateway, err) },
	}
	proxy.ServeHTTP(w, r)
}

// A call asks the daemon of a folder, and returns the answer for the page: bytes, or a value that is sent as JSON.
type call func(r *http.Request, client *control.Client) (any, error)

// ask makes a handler of a call. It parses the form, and dials the daemon of the folder that the request names.
func (s *Server) ask(do call) http.HandlerFunc {
	return s.known(func(w http.ResponseWriter, r *http.Request) {
		if err := r.ParseForm(); err != nil {
			refuse(w, http.StatusBadRequest, err)
			return
		}
		client, err := s.dial(r)
		if err != nil {
			refuse(w, http.StatusBadGateway, err)
			return
		}
		defer client.Close()
		v, err := do(r, client)
		if err != nil {
			refuse(w, http.StatusInternalServerError, err)
		} else if data, ok := v.([]byte); ok {
			w.Header().Set("Content-Type", "application/octet-stream")
			_, _ = w.Write(data) // fails only if the browser has gone
		} else {
			answer(w, http.StatusOK, v)
		}
	})
}

// takeOver makes this machine the only voter, unless the others have returned while the user was asked.
func takeOver(r *http.Request, client *control.Client) (any, error) {
	q, err := client.Quorum(r.Context())
	if err != nil || q.Majority {
		return q, err
	}
	return client.TakeOver(r.Context())
}

// folderRoutes adds the routes that concern the content of one running folder.
func (s *Server) folderRoutes(mux *http.ServeMux) {
	mux.HandleFunc("GET /folder/{folder}/activity", s.whileKnown(s.activity))
	mux.HandleFunc("GET /folder/{folder}/files", s.ask(listFiles))
	mux.HandleFunc("GET /folder/{folder}/deleted", s.ask(s.listDeleted))
	mux.HandleFunc("GET /folder/{folder}/conflicts", s.ask(s.listConflicts))
	mux.HandleFunc("POST /folder/{folder}/conflicts", s.ask(resolveConflicts))
	mux.HandleFunc("GET /folder/{folder}/merge", s.ask(merge))
	mux.HandleFunc("POST /folder/{folder}/align", s.ask(alignTexts))
	mux.HandleFunc("GET /folder/{folder}/history", s.ask(searchHistory))
	mux.HandleFunc("GET /folder/{folder}/versions", s.ask(s.browseHistory))
	mux.HandleFunc("GET /folder/{folder}/content", s.ask(content))
	mux.HandleFunc("GET /folder/{folder}/diff", s.ask(diff))
	mux.HandleFunc("POST /folder/{folder}/download", s.ask(s.offerDownload))
	mux.HandleFunc("GET /download/{ticket}", s.download)
	mux.HandleFunc("POST /folder/{folder}/take-over", s.ask(takeOver))
	mux.HandleFunc("GET /folder/{folder}/rules", s.ask(withRules(currentRules)))
	mux.HandleFunc("POST /folder/{folder}/rules", s.ask(withRules(saveRules)))
	mux.HandleFunc("POST /folder/{folder}/rules/preview", s.ask(withRules(previewRules)))
	mux.HandleFunc("GET /folder/{folder}/v1/", s.known(s.pass))
	mux.HandleFunc("POST /folder/{folder}/v1/", s.known(s.pass))
}
