package web

import (
	"errors"
	"net/http"

	"resonate/internal/control"
)

// policy confines the page to this server, and forbids turning text into markup.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' blob: data:; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

// guarded refuses requests with a foreign Host, or from another site. A foreign page can send requests to loopback,
// also under its own host name.
func guarded(next http.Handler) http.Handler {
	own := http.NewCrossOriginProtection().Handler(next)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", policy)
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Cross-Origin-Resource-Policy", "same-origin")
		h.Set("Cross-Origin-Opener-Policy", "same-origin")
		h.Set("Cache-Control", "no-store")
		if !control.OwnHost(r.Host) {
			refuse(w, http.StatusForbidden, errors.New("this address is not this machine's loopback"))
			return
		}
		own.ServeHTTP(w, r)
	})
}
