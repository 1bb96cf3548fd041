package control_test

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"testing"

	"resonate/internal/control"
	"resonate/internal/control/locktest"
)

// TestClientKilledWithLock has clients of other machines end with and without having read that they have a lock.
func TestClientKilledWithLock(t *testing.T) {
	t.Parallel()
	for _, scheme := range []string{"", "https://"} {
		for _, header := range []string{"", "Connection: close\r\n"} {
			for _, reads := range []bool{false, true} {
				t.Run(fmt.Sprintf("%s%s reads %v", scheme, header, reads), func(t *testing.T) {
					t.Parallel()
					keys, table := t.TempDir(), locktest.New("nas")
					listener, err := control.ListenHTTP(scheme+"127.0.0.1:0", keys)
					if err != nil {
						t.Fatal(err)
					}
					token, err := control.Clients(filepath.Join(keys, control.ClientsFolder)).Add("till", control.RightLocks)
					if err != nil {
						t.Fatal(err)
					}
					ctx, cancel := context.WithCancel(context.Background())
					served := make(chan error, 1)
					go func() { served <- control.ServeREST(ctx, listener, folder{}, table, nil, quiet()) }()
					t.Cleanup(func() {
						cancel()
						<-served
					})
					raw, err := net.Dial("tcp", listener.Addr().String())
					if err != nil {
						t.Fatal(err)
					}
					defer raw.Close()
					conn := raw
					if scheme != "" {
						c := &tls.Config{InsecureSkipVerify: true} // its certificate is not what this is about
						if !reads {                                // then nothing may come before the answer
							c.MaxVersion, c.SessionTicketsDisabled = tls.VersionTLS12, true
						}
						conn = tls.Client(raw, c)
					}
					const ask = `{"resource":"x","ttl":3600}`
					if _, err := fmt.Fprintf(conn, "POST /lock HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer %s\r\n%sContent-Length: %d\r\n\r\n%s",
						token, header, len(ask), ask); err != nil {
						t.Fatal(err)
					}
					if reads {
						resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
						if err != nil || resp.StatusCode != http.StatusOK {
							t.Fatalf("got %v, %v", resp, err)
						}
						resp.Body.Close()
						conn.Close()
					} else {
						answerIsThere(t, raw.(*net.TCPConn))
						raw.Close() // as the kernel does for a killed process
					}
					wantHeld(t, table, reads)
				})
			}
		}
	}
}
