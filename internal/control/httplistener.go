package control

import (
	"context"
	"crypto/subtle"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"path/filepath"
	"strings"

	"resonate/pkg/sys/sockopt"
)

// The files in the key directory of ListenHTTP.
const (
	TokenFile       = "rest-token" // the node's token, for scripts on this machine
	ClientsFolder   = "clients"
	CertificateFile = certificateFolder + "/" + certificateName
)

// A HTTPListener is the TCP listener for scripts: on loopback, or with TLS on any address.
type HTTPListener struct {
	net.Listener
	Certificate string // the file that clients must trust; "" without TLS
	Fingerprint string // of its key

	token   string // the node's token; "" if it is not accepted here
	clients Clients
}

// secureScheme is the prefix of an address that serves other machines.
const secureScheme = "https://"

// CheckHTTPAddress returns an error if ListenHTTP would reject the address. It does not check whether the port is free.
func CheckHTTPAddress(address string) error {
	secure, ok := strings.CutPrefix(address, secureScheme)
	if !ok {
		return CheckLoopback(address)
	}
	host, _, err := net.SplitHostPort(secure)
	if err != nil {
		return errors.New("want https://ADDRESS:PORT, such as https://0.0.0.0:7380")
	}
	if _, err := netip.ParseAddr(host); err != nil && host != "localhost" {
		return errors.New("want an address of this machine, or https://0.0.0.0:PORT for all of them")
	}
	return nil
}

// ListenHTTP listens for scripts at a loopback HOST:PORT, or with TLS at https://ADDRESS:PORT. It reads the token and
// certificate from the directory keys, and creates them if necessary.
func ListenHTTP(address, keys string) (*HTTPListener, error) {
	if err := CheckHTTPAddress(address); err != nil {
		return nil, fmt.Errorf("listen for HTTP clients at %s: %w", address, err)
	}
	d := &HTTPListener{clients: Clients(filepath.Join(keys, ClientsFolder))}
	secure, ok := strings.CutPrefix(address, secureScheme)
	var err error
	if !ok {
		if d.token, err = RESTToken(filepath.Join(keys, TokenFile)); err != nil {
			return nil, err
		}
		d.Listener, err = ListenLoopback(address)
		return d, err
	}
	folder := filepath.Join(keys, certificateFolder)
	first, err := loadCertificate(folder)
	if err != nil {
		return nil, err
	}
	d.Certificate, d.Fingerprint = filepath.Join(keys, CertificateFile), fingerprint(first)
	ln, err := sockopt.Listen(net.ListenConfig{}, "tcp", secure)
	if err != nil {
		return nil, fmt.Errorf("listen for HTTP clients: %w", err)
	}
	d.Listener = tls.NewListener(&bounded{Listener: ln, most: maxConnections}, &tls.Config{
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			if now, err := loadCertificate(folder); err == nil { // it may have been renewed
				return now, nil
			}
			return first, nil
		},
	})
	return d, nil
}

// Accept implements net.Listener. As on the socket, the connection tracks whether a granted lock reaches the client.
func (d *HTTPListener) Accept() (net.Conn, error) {
	conn, err := d.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &client{Conn: conn}, nil
}

// ServeREST serves the HTTP API at a listener until ctx is done. Serve does the same on the socket, without
// authentication.
func ServeREST(ctx context.Context, listener *HTTPListener, d Daemon, l Locker, f Files, log *slog.Logger) error {
	if l == nil {
		l = noLocks{}
	}
	s := &rest{d: d, l: ownedLocks{l}, f: f, log: log}
	calls := s.handler(http.NewServeMux())
	guarded := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		admitted, err := listener.admit(r)
		if err != nil {
			if errors.Is(err, errNoToken) {
				w.Header().Set("WWW-Authenticate", "Bearer")
			}
			w.Header().Set("Connection", "close") // its body is not read
			s.fail(w, r, err)
			return
		}
		calls.ServeHTTP(w, admitted)
	})
	if err := serve(ctx, listener, guarded, slog.New(handshakes{log.Handler()})); err != nil {
		return fmt.Errorf("serve scripts: %w", err)
	}
	return nil
}

// admit authenticates a request. It refuses browsers: a web page can send requests to any address, including loopback
// under a foreign name, but the browser then reveals that in Host, Origin or Sec-Fetch-Site. With TLS, the certificate
// checks the name.
func (d *HTTPListener) admit(r *http.Request) (*http.Request, error) {
	if d.Certificate == "" && !OwnHost(r.Host) {
		return nil, fmt.Errorf("host %.100q is not this machine's loopback: %w", r.Host, errForeign)
	}
	for _, header := range []string{"Origin", "Sec-Fetch-Site"} {
		if r.Header.Get(header) != "" {
			return nil, fmt.Errorf("header %s: requests from web pages are refused: %w", header, errForeign)
		}
	}
	given := bearerOf(r)
	if d.token != "" && subtle.ConstantTimeCompare([]byte(given), []byte(d.token)) == 1 {
		return r, nil
	}
	admitted, err := d.clients.admit(r, given)
	if errors.Is(err, errNoToken) {
		return nil, fmt.Errorf("missing or invalid header Authorization: Bearer TOKEN: %w", err)
	}
	return admitted, err
}

// bearerOf returns the token of a request, or "".
func bearerOf(r *http.Request) string {
	scheme, given, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(scheme, "Bearer") {
		return ""
	}
	return strings.TrimLeft(given, " ")
}

// handshakes logs failed TLS handshakes at debug level only, since any port scan causes them.
type handshakes struct{ slog.Handler }

func (h handshakes) Handle(ctx context.Context, r slog.Record) error {
	if strings.HasPrefix(r.Message, "http: TLS handshake error") {
		if r.Level = slog.LevelDebug; !h.Enabled(ctx, r.Level) {
			return nil
		}
	}
	return h.Handler.Handle(ctx, r)
}
