package storeclient

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"resonate/internal/control"
	"resonate/internal/store/backend"
	"resonate/internal/store/format"
	"resonate/internal/store/memory"
)

// hostBucket is an S3 service whose host stands for one bucket.
type hostBucket struct {
	*memory.Store
	refused string // a method
}

func (b hostBucket) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Last-Modified", "Mon, 02 Jan 2006 15:04:05 GMT")
	switch name := r.URL.Path[1:]; {
	case r.Method == b.refused:
		w.WriteHeader(http.StatusForbidden)
	case r.Method == http.MethodPut:
		data, _ := io.ReadAll(r.Body)
		b.Set(name, data)
	case r.Method == http.MethodDelete:
		b.Delete(r.Context(), name)
	case name == "":
		fmt.Fprint(w, "<ListBucketResult>")
		for _, name := range b.Names() {
			fmt.Fprintf(w, "<Contents><Key>%s</Key></Contents>", name)
		}
		fmt.Fprint(w, "</ListBucketResult>")
	case b.Bytes(name) == nil:
		http.Error(w, "<Error><Code>NoSuchKey</Code></Error>", http.StatusNotFound)
	default:
		w.Write(b.Bytes(name))
	}
}

// enter opens an address of the bucket, which is reached only as a proxy.
func (b hostBucket) enter(t *testing.T, path string) (*Client, *target) {
	server := httptest.NewServer(b)
	t.Cleanup(server.Close)
	unlimited := func(context.Context, int) error { return nil }
	proxy := func() *url.URL { return &url.URL{Scheme: "http", Host: server.Listener.Addr().String()} }
	c := &Client{c: Config{Send: unlimited, Receive: unlimited, Proxy: proxy}}
	at, err := c.open(control.StoreAccess{Address: "s3+http://bucket.invalid" + path, AccessKey: "id", SecretKey: "secret"}, false)
	must(t, err)
	t.Cleanup(at.close)
	return c, at
}

func TestABucketInTheHostIsFound(t *testing.T) {
	for _, path := range []string{"/", "/a", "/notes/work"} {
		b := hostBucket{Store: memory.New()}
		c, created := b.enter(t, path)
		must(t, c.probe(t.Context(), created))
		_, err := format.Create(t.Context(), created, format.NewPhrase(), [16]byte{1})
		must(t, err)
		c, joined := b.enter(t, path)
		must(t, c.checkListing(t.Context(), joined))
		if a := joined.address; a != created.address || a.Bucket != "" || a.Path != path[1:] || len(b.Names()) != 1 {
			t.Errorf("%s: created %v and joined %v, with the objects %v", path, created.address, a, b.Names())
		}
	}
}

func TestAProbeNeedsEveryPermission(t *testing.T) {
	for _, method := range []string{http.MethodGet, http.MethodPut, http.MethodDelete} {
		if c, at := (hostBucket{memory.New(), method}).enter(t, "/"); c.probe(t.Context(), at) == nil {
			t.Errorf("the probe passes without %s", method)
		}
	}
}

func TestAmazonsSpellingIsExplained(t *testing.T) {
	for text, want := range map[string]bool{"s3://bucket/notes": true, "s3://nas:9000/bucket": false, "sftp://nas/a": false} {
		a, err := backend.ParseAddress(text)
		must(t, err)
		if got := explain(a, backend.ErrAway); strings.Contains(got.Error(), backend.S3Form) != want {
			t.Errorf("%s: got %q, want the explanation: %v", text, got, want)
		}
	}
}
