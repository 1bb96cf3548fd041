package relay

import (
	"fmt"
	"net/http"
	"strings"
)

// ServeHTTP serves the relay's metrics in Prometheus's text format. docs/relay.md lists them.
func (s *Server) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	s.mu.Lock()
	nodes, pairs := len(s.waiting), s.pairs
	s.mu.Unlock()
	w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
	for _, m := range []struct {
		name, help string
		value      any
	}{
		{"nodes", "Nodes that are waiting for calls.", nodes},
		{"connections", "Connections between two nodes, including those being set up.", pairs},
		{"handshakes", "Connections that have not authenticated yet.", s.gate.size()},
		{"calls_total", "Calls that were put through.", s.calls.Load()},
		{"refused_calls_total", "Calls that were refused because of a limit.", s.refusedCalls.Load()},
		{"refused_connections_total", "Connections without the secret or a ticket, or beyond a limit.", s.refusedConns.Load()},
		{"bytes_total", "Bytes that were passed between nodes.", s.bytes.Load()},
	} {
		kind := "gauge"
		if strings.HasSuffix(m.name, "_total") {
			kind = "counter"
		}
		fmt.Fprintf(w, "# HELP %s %s\n# TYPE %[1]s %[3]s\n%[1]s %[4]d\n", "resonate_relay_"+m.name, m.help, kind, m.value)
	}
}
