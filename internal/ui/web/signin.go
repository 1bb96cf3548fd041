package web

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"

	"resonate/internal/ui/web/signin"
	"resonate/pkg/timers"
)

// SignOutAll signs out all browsers whose sign-ins are stored in dir, which is an [Options.SignIns]. That also applies
// to running servers.
func SignOutAll(dir string) error { return signin.New(dir, "").RevokeAll() }

// signInRoutes adds the routes with which browsers sign in and out.
func (s *Server) signInRoutes(mux *http.ServeMux) {
	mux.HandleFunc("POST /enter", s.enter)
	mux.HandleFunc("POST /unused", func(w http.ResponseWriter, r *http.Request) { answer(w, http.StatusOK, s.links.valid(secretOf(r))) })
	mux.HandleFunc("GET /challenge", func(w http.ResponseWriter, _ *http.Request) { answer(w, http.StatusOK, s.signIns.Challenge()) })
	for route, call := range map[string]Call{
		"GET /manage/browsers":      func(context.Context, url.Values) (any, error) { return s.signIns.List(), nil },
		"POST /manage/sign-out-all": func(context.Context, url.Values) (any, error) { return struct{}{}, s.signIns.RevokeAll() },
		"POST /manage/sign-out": func(_ context.Context, form url.Values) (any, error) {
			return struct{}{}, s.signIns.Revoke(form.Get("id"))
		},
	} {
		mux.HandleFunc(route, s.known(call.serve))
	}
}

// enter exchanges the link's one-time secret for a sign-in.
func (s *Server) enter(w http.ResponseWriter, r *http.Request) {
	if _, ok := s.links.redeem(secretOf(r)); !ok {
		refuse(w, http.StatusForbidden, errors.New("this link has already been used: run resonate web again for a new one"))
		return
	}
	answer(w, http.StatusOK, s.signIns.Admit(tokenOf(r), r.UserAgent()))
}

// secretOf returns the secret of a link, which is the body of a request.
func secretOf(r *http.Request) string {
	given, _ := io.ReadAll(io.LimitReader(r.Body, 256)) // a part of a secret is a wrong one
	return string(given)
}

func tokenOf(r *http.Request) string {
	if token, ok := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer "); ok {
		return token
	}
	return ""
}

// known requires the token of a signed-in browser. A cookie would not do, because browsers send it to all ports of the
// host.
func (s *Server) known(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if !s.signIns.Valid(tokenOf(r)) {
			refuse(w, http.StatusUnauthorized, errors.New("this page is not signed in: run resonate web again, and open the new link"))
			return
		}
		next(w, r)
	}
}

// whileKnown is known for a stream, which ends when its sign-in does.
func (s *Server) whileKnown(next http.HandlerFunc) http.HandlerFunc {
	return s.known(func(w http.ResponseWriter, r *http.Request) {
		var checking sync.WaitGroup
		defer checking.Wait()
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		checking.Go(func() {
			for timers.Sleep(ctx, lookInterval) == nil && s.signIns.Valid(tokenOf(r)) {
			}
			cancel()
		})
		next(w, r.WithContext(ctx))
	})
}

// endSignIns revokes the sign-ins of a server whose port was picked at random: no later one would accept them.
func (s *Server) endSignIns() {
	if isFixed := s.o.Address != "" && !strings.HasSuffix(s.o.Address, ":0"); isFixed {
		return
	}
	for _, b := range s.signIns.List() {
		if b.Address == s.Address() {
			_ = s.signIns.Revoke(b.ID) // else it expires
		}
	}
}
