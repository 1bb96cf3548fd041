package web

import (
	"bufio"
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/test/level"
)

// A fakeDaemon has an idle folder, and counts its calls.
type fakeDaemon struct {
	control.Daemon
	asked atomic.Int32
	came  chan struct{} // closed when somebody listens to events
	left  chan struct{} // closed when he has gone
}

func (d *fakeDaemon) Status(context.Context) (control.Status, error) {
	d.asked.Add(1)
	return control.Status{State: "in sync", Folder: control.Folder{Path: "/home/<b>ann</b>"}}, nil
}
func (d *fakeDaemon) Held(context.Context) ([]control.Held, error) { return nil, nil }
func (d *fakeDaemon) CountConflicts(context.Context) (int, error)  { return 0, nil }
func (d *fakeDaemon) Events(ctx context.Context, _ func(control.Event) error) error {
	close(d.came)
	defer close(d.left)
	<-ctx.Done()
	return ctx.Err()
}

type fakeCluster struct{ control.Cluster }

func (fakeCluster) AddStatus(*control.Status) {}

func (fakeCluster) Members(context.Context) ([]control.Member, error) { return nil, control.ErrTimeout }

// open serves the page for one daemon, and signs in a browser.
func open(t *testing.T) (s *Server, d *fakeDaemon, token string) {
	t.Helper()
	dir, err := os.MkdirTemp("", "web") // t's own is too long for a socket
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	socket := filepath.Join(dir, "node.sock")
	ln, err := control.Listen(socket)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error)
	d = &fakeDaemon{came: make(chan struct{}), left: make(chan struct{})}
	go func() {
		ended <- control.Serve(ctx, ln, control.Services{
			Daemon: d, Cluster: fakeCluster{}, Store: struct{ control.StoreUser }{},
		}, slog.New(slog.DiscardHandler))
	}()
	t.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	s, err = Listen(Options{
		Sockets: func() []string { return []string{socket} },
		Past:    func(context.Context, *control.Client, int) ([]control.Event, error) { return nil, nil },
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.ln.Close() })
	return s, d, s.signIns.Admit("", "").Token
}

// try sends a request as a browser does, and returns the answer's status.
func try(s *Server, method, path, body string, headers ...string) int {
	r := httptest.NewRequest(method, path, strings.NewReader(body))
	r.Host = s.ln.Addr().String()
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	if host := r.Header.Get("Host"); host != "" {
		r.Host = host
	}
	w := httptest.NewRecorder()
	s.handler().ServeHTTP(w, r)
	return w.Code
}

func TestLinkServesOnce(t *testing.T) {
	s, _, _ := open(t)
	_, secret, _ := strings.Cut(s.Link(), "#")
	for _, test := range []struct {
		secret string
		want   int
	}{{"", 403}, {"guessed", 403}, {secret, 200}, {secret, 403}, {"", 403}} {
		if got := try(s, "POST", "/enter", test.secret); got != test.want {
			t.Errorf("secret %q: status %d, want %d", test.secret, got, test.want)
		}
	}
}

func TestFurtherLinks(t *testing.T) {
	s, _, _ := open(t)
	go http.Serve(s.ln, s.handler()) // until the listener is closed
	for _, link := range []string{s.NewLink(), s.Link(), s.NewLink()} {
		_, secret, _ := strings.Cut(link, "#")
		before, status := unused(t.Context(), link), try(s, "POST", "/enter", secret)
		if after := unused(t.Context(), link); !before || status != 200 || after {
			t.Errorf("unused before: %v, status %d, unused after: %v; want true, 200, false", before, status, after)
		}
	}
}

func TestOthersAreRefused(t *testing.T) {
	s, _, token := open(t)
	own := "http://" + s.ln.Addr().String()
	let := []string{"Authorization", "Bearer " + token}
	for _, test := range []struct {
		name, method, path string
		headers            []string
		want               int
	}{
		{"the page", "GET", "/", nil, 200},
		{"its own call", "GET", "/folder/node/v1/held", []string{"Authorization", "Bearer " + token, "Sec-Fetch-Site", "same-origin"}, 200},
		{"no token", "GET", "/folders", nil, 401},
		{"no token, to change something", "POST", "/folder/node/v1/resume", []string{"Origin", own}, 401},
		{"wrong token", "GET", "/folders", []string{"Authorization", "Bearer x"}, 401},
		{"another site", "POST", "/folder/node/v1/resume", append(let[:2:2], "Origin", "http://example.com"), 403},
		{"another site, as browsers tell", "POST", "/folder/node/v1/resume", append(let[:2:2], "Sec-Fetch-Site", "cross-site"), 403},
		{"another port", "POST", "/folder/node/v1/resume", append(let[:2:2], "Origin", "http://127.0.0.1:1"), 403},
		{"a name that leads here", "GET", "/", []string{"Host", "example.com"}, 403},
		{"a call that the page does not make", "POST", "/folder/node/v1/leave", let, 404},
		{"the same, spelled in another way", "POST", "/folder/node/v1/held/%2e%2e/leave", let, 404},
	} {
		if got := try(s, test.method, test.path, "", test.headers...); got != test.want {
			t.Errorf("%s: status %d, want %d", test.name, got, test.want)
		}
	}
}

// What nobody looks at costs nothing: a daemon is asked while a page is open, and neither before nor after.
func TestNothingIsAskedWhileNobodyLooks(t *testing.T) {
	s, d, token := open(t)
	ctx, cancel := context.WithCancel(context.Background())
	served := make(chan error)
	go func() { served <- s.Serve(ctx) }()
	defer func() {
		cancel()
		if err := <-served; err != nil {
			t.Error(err)
		}
	}()
	if status := try(s, "GET", "/", ""); status != 200 {
		t.Errorf("the page: status %d", status)
	}
	if n := d.asked.Load(); n != 0 {
		t.Errorf("asked %d times before a page was open", n)
	}
	r, err := http.NewRequest("GET", "http://"+s.ln.Addr().String()+"/folders", nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+token)
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	line, err := bufio.NewReader(resp.Body).ReadString('\n')
	// Of a daemon that has no answer to all there is less to see. The page takes lists for lists.
	if err != nil || !strings.HasPrefix(line, `data: {"key":"node","status":{`) || strings.Contains(line, ":null") {
		t.Errorf("reported %q, %v", line, err)
	}
	<-d.came
	resp.Body.Close()
	<-d.left
}

// The stream lists folders without a daemon, so that the page does not claim that all is well.
func TestStoppedFoldersAreListed(t *testing.T) {
	s, _, _ := open(t)
	s.o.Folders = func(context.Context) []Folder {
		return []Folder{
			{Path: "/up", Socket: s.o.Sockets()[0]}, {Path: "/down", Start: "resonate -dir /down"},
			{Path: "/in another session", Socket: "/elsewhere"},
		}
	}
	page := httptest.NewServer(http.HandlerFunc(s.stream))
	defer page.Close()
	resp, err := page.Client().Get(page.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	want := `data: {"all":[{"path":"/up"},{"path":"/down","start":"resonate -dir /down"},{"path":"/in another session"}]}` + "\n"
	if got, err := bufio.NewReader(resp.Body).ReadString('\n'); err != nil || got != want {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}

// The stream's report has the verdict on the listed folders, also on one whose daemon still answers.
func TestReportJudgesListedFolders(t *testing.T) {
	level.E2E(t)
	s, _, _ := open(t)
	var gone atomic.Bool
	s.o.Folders = func(context.Context) []Folder {
		return []Folder{{Path: "/home/<b>ann</b>", Socket: s.o.Sockets()[0], Missing: gone.Load()}}
	}
	page := httptest.NewServer(http.HandlerFunc(s.stream))
	defer page.Close()
	page.Client().Timeout = time.Minute
	resp, err := page.Client().Get(page.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	events := bufio.NewScanner(resp.Body)
	for _, want := range []string{`"label":"Everything is in sync"`, `"state":"missing"`} {
		for !strings.Contains(events.Text(), want) {
			if !events.Scan() {
				t.Fatalf("no report with %s: %v", want, events.Err())
			}
		}
		gone.Store(true)
	}
	if strings.Contains(events.Text(), `"good"`) {
		t.Errorf("with a missing folder, something is green: %s", events.Text())
	}
}
