package control

import (
	"log/slog"
	"net"
	"net/http"
)

// RESTHandler answers scripts without a network.
func RESTHandler(d Daemon, l Locker, f Files, log *slog.Logger) http.Handler {
	s := &rest{d: d, l: l, f: f, log: log}
	return s.handler(http.NewServeMux())
}

// Bounded limits the concurrent connections of a listener.
func Bounded(ln net.Listener, most int32) net.Listener { return &bounded{Listener: ln, most: most} }

// ListenerAt lets scripts in on ln that know the token.
func ListenerAt(ln net.Listener, token string) *HTTPListener {
	return &HTTPListener{Listener: ln, token: token}
}
