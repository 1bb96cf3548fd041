package control_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"resonate/internal/control"
	"resonate/internal/control/locktest"
)

func TestOtherMachinesOnlyWithTLS(t *testing.T) {
	for address, right := range map[string]bool{
		"localhost:7380": true, "https://127.0.0.2:7380": true, "https://0.0.0.0:7380": true, "https://[::]:7380": true, "https://localhost:0": true,
		"0.0.0.0:7380": false, "192.0.2.1:7380": false, "[::]:7380": false, "http://0.0.0.0:7380": false, "https://0.0.0.0": false,
		"https://:7380": false, "https://example.com:7380": false,
	} {
		err := control.CheckHTTPAddress(address)
		if (err == nil) != right {
			t.Errorf("%s: got %v, want it taken: %v", address, err, right)
		}
		if err != nil && !strings.Contains(err.Error(), "https://") {
			t.Errorf("%s: got %v, want the remedy in it", address, err)
		}
	}
}

// listenerFor serves locks with TLS until the test ends.
func listenerFor(t *testing.T, keys string) *script {
	t.Helper()
	listener, err := control.ListenHTTP("https://127.0.0.1:0", keys)
	if err != nil {
		t.Fatal(err)
	}
	pem, err := os.ReadFile(listener.Certificate)
	if err != nil {
		t.Fatal(err)
	}
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM(pem)
	ctx, cancel := context.WithCancel(context.Background())
	served := make(chan error, 1)
	go func() { served <- control.ServeREST(ctx, listener, folder{}, locktest.New("nas"), nil, quiet()) }()
	s := &script{
		T: t, base: "https://" + listener.Addr().String(), header: http.Header{},
		client: &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: trusted}}},
	}
	t.Cleanup(func() {
		s.client.CloseIdleConnections()
		cancel()
		if err := <-served; err != nil {
			t.Errorf("ServeREST after its context ended: got %v, want nil", err)
		}
	})
	return s
}

func TestClientsHaveTheirRights(t *testing.T) {
	keys := t.TempDir()
	clients := control.Clients(filepath.Join(keys, control.ClientsFolder))
	tokens := map[string]string{"nobody": "nobody.x", "path": "../clients/locks.x", "": ""}
	for name, rights := range map[string]control.Rights{"locks": control.RightLocks, "files": control.RightFiles, "both": control.RightBoth} {
		token, err := clients.Add(name, rights)
		if err != nil {
			t.Fatal(err)
		}
		tokens[name] = token
		file := filepath.Join(string(clients), name)
		if st, err := os.Stat(file); err != nil || hasModes && st.Mode() != 0o600 {
			t.Errorf("%s: got %v, %v; want mode 0600", file, st, err)
		}
		if text, err := os.ReadFile(file); err != nil || strings.Contains(string(text), token[len(name)+1:]) {
			t.Errorf("%s has the token in it, or cannot be read: %v", file, err)
		}
	}
	tokens["wrong"] = tokens["both"] + "x"
	own, err := control.RESTToken(filepath.Join(keys, control.TokenFile)) // is valid only on loopback
	if err != nil {
		t.Fatal(err)
	}
	tokens["own"] = own
	s := listenerFor(t, keys)
	ask := func(name, path string, status int) {
		t.Helper()
		s.header.Set("Authorization", "Bearer "+tokens[name])
		s.send("GET", path, "", status)
	}
	for _, name := range []string{"nobody", "path", "", "wrong", "own"} {
		ask(name, "/health", 401)
	}
	ask("locks", "/locks", 200)
	ask("locks", "/health", 200)
	ask("locks", "/files/a", 403)
	ask("locks", "/%66iles/a", 403)
	ask("locks", "/other", 403)
	ask("files", "/locks/x", 403)
	ask("files", "/files/a", 404) // which this one does not serve
	ask("both", "/locks", 200)
	ask("both", "/other", 404)
	s.send("POST", "/lock", `{"resource":"x"}`, 200)
	if a := s.send("POST", "/lock", `{"resource":"x"}`, 409); len(a.Holders) != 1 || a.Holders[0].Owner != "both" {
		t.Errorf("who has the lock: got %+v, want the client", a.Holders)
	}
	if err := clients.Revoke("both"); err != nil {
		t.Fatal(err)
	}
	ask("both", "/locks", 401)
}

// The certificate stays the same; the user's own takes its place while the node runs.
func TestCertificateIsKept(t *testing.T) {
	keys, other := t.TempDir(), t.TempDir()
	s := listenerFor(t, keys)
	s.send("GET", "/health", "", 401)
	listenerFor(t, keys).send("GET", "/health", "", 401)
	again, err := control.ListenHTTP("https://127.0.0.1:0", other)
	if err != nil {
		t.Fatal(err)
	}
	again.Close()
	for _, name := range []string{"key.pem", "cert.pem"} {
		if err := os.Rename(filepath.Join(other, "tls", name), filepath.Join(keys, "tls", name)); err != nil {
			t.Fatal(err)
		}
	}
	s.client.CloseIdleConnections()
	if resp, err := s.client.Get(s.base + "/health"); err == nil {
		resp.Body.Close()
		t.Error("with another certificate: who trusts the first one got an answer, want none")
	}
	if !hasModes {
		return
	}
	if err := os.Chmod(filepath.Join(keys, "tls", "key.pem"), 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := control.ListenHTTP("https://127.0.0.1:0", keys); err == nil || !strings.Contains(err.Error(), "chmod 600") {
		t.Errorf("a key that everybody can read: got %v, want an error with the remedy", err)
	}
}
