package main

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/daemon/config"
	"resonate/internal/test/level"
	"resonate/internal/ui/locate"
	"resonate/pkg/sys/process"
)

// TestClusterRun runs a cluster by the one command, calls it as a client without a node does, and runs it again.
func TestClusterRun(t *testing.T) {
	level.E2E(t)
	if testing.Short() {
		t.Skip("runs three daemons, twice")
	}
	t.Parallel()
	root := filepath.Join(scratch(t), "cluster")
	wants, end := runningCluster(t, root)
	token := clients(t, exitDone, "add", "build-7", "-dir", filepath.Join(root, "1"))
	locks := clients(t, exitDone, "add", "till", "-rights", "locks", "-dir", filepath.Join(root, "2"))
	const lock = `{"resource":"payment-42","ttl":"1h","request_id":"`
	wants(200, 0, token, "POST /lock", lock+`4d07e27c-15f3-4b5e"}`)
	wants(409, 1, locks, "POST /lock", lock+`0a5ac1d2-77f0-4c11"}`)
	wants(201, 2, token, "PUT /files/a.txt", "kept")
	clients(t, exitDone, "revoke", "till", "-dir", filepath.Join(root, "3"))
	wants(401, 1, locks, "GET /locks", "")
	end()

	wants, _ = runningCluster(t, root)
	if got := wants(200, 0, token, "GET /files/a.txt", ""); got != "kept" {
		t.Errorf("in the next run: got %q, want what was put", got)
	}
	wants(401, 0, locks, "GET /locks", "")
}

// clients runs resonate clients, and returns the line that it prints.
func clients(t *testing.T, code int, args ...string) string {
	t.Helper()
	var out, errs bytes.Buffer
	c := console{Out: &out, Err: &errs, Env: func(string) string { return "" }}
	if got := run(t.Context(), append([]string{"clients"}, args...), c); got != code {
		t.Fatalf("clients %v: got exit code %d, want %d: %s", args, got, code, errs.Bytes())
	}
	return strings.TrimSpace(out.String())
}

// runningCluster starts resonate cluster run, and waits until it says that it is ready. It returns a function that
// calls a node, as a client on another machine would, until the answer has a status; and one that ends the cluster.
func runningCluster(t *testing.T, root string) (wants func(status, node int, token, call, body string) string, end func()) {
	t.Helper()
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(exe, "cluster", "run", "-dir", root, "-http", "https://127.0.0.1:0")
	cmd.Args[0] = "resonate" // by this name the test binary is the program
	cmd.Env = append(os.Environ(), envLocks+"="+clusterLocks, "GORACE=atexit_sleep_ms=0", "DBUS_SESSION_BUS_ADDRESS=")
	cmd.SysProcAttr = process.Background.Attributes()
	var errs bytes.Buffer
	cmd.Stderr = &errs
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	ended := false
	end = func() {
		if ended {
			return
		}
		ended = true
		_ = cmd.Process.Signal(syscall.SIGTERM)
		_, _ = io.Copy(io.Discard, out)
		if err := cmd.Wait(); err != nil {
			t.Errorf("cluster run after SIGTERM: got %v, want exit code 0: %s", err, errs.Bytes())
		}
	}
	t.Cleanup(end)
	var urls []string
	ready := false
	for lines := bufio.NewScanner(out); !ready && lines.Scan(); {
		if _, url, ok := strings.Cut(lines.Text(), ": https://"); ok {
			urls = append(urls, "https://"+url)
		}
		ready = strings.Contains(lines.Text(), "Ctrl-C")
	}
	if !ready || len(urls) != 3 {
		t.Fatalf("cluster run: got ready %v and nodes at %q, want three", ready, urls)
	}
	certificate, err := os.ReadFile(filepath.Join(root, locate.MarkerDir, control.CertificateFile))
	if err != nil {
		t.Fatal(err)
	}
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM(certificate)
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: trusted}, DisableKeepAlives: true}}
	return func(status, node int, token, call, body string) (answer string) {
		t.Helper()
		method, path, _ := strings.Cut(call, " ")
		err := eventually(time.Minute, func() error { // on a busy machine there may be no leader for a moment
			req, err := http.NewRequestWithContext(t.Context(), method, urls[node]+path, strings.NewReader(body))
			if err != nil {
				return err
			}
			req.Header.Set("Authorization", "Bearer "+token)
			resp, err := client.Do(req)
			if err != nil {
				return err
			}
			defer resp.Body.Close()
			text, err := io.ReadAll(resp.Body)
			answer = string(text)
			if got := resp.StatusCode; err == nil && got != status && (got != 204 || status != 201) { // put by the attempt before
				err = fmt.Errorf("got %d %s, want %d", got, answer, status)
			}
			return err
		})
		if err != nil {
			t.Errorf("%s: %v", call, err)
		}
		return answer
	}, end
}

// TestComposeFile holds the commands of the containers to the flags that there are.
func TestComposeFile(t *testing.T) {
	text, err := os.ReadFile("../../examples/compose/compose.yaml")
	if err != nil {
		t.Fatal(err)
	}
	commands := regexp.MustCompile(`(?m)^ +command: (.+)$`).FindAllSubmatch(text, -1)
	if len(commands) != 3 {
		t.Errorf("got %d commands, want 3", len(commands))
	}
	for _, c := range commands {
		if err := config.New().Flags.Parse(strings.Fields(string(c[1]))); err != nil {
			t.Errorf("%s: %v", c[1], err)
		}
	}
}
