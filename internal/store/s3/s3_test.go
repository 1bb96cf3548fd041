package s3

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"resonate/internal/store/backend"
	"resonate/internal/store/storetest"
)

var (
	want = storetest.Want
	keys = backend.Credentials{AccessKey: "the-access-key", SecretKey: "the-secret-key"}
)

// A script answers the requests of a test, which are numbered from 1.
type script func(n int, w http.ResponseWriter, r *http.Request)

func (s script) handler() http.Handler {
	var n atomic.Int64
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Last-Modified", "Mon, 02 Jan 2006 15:04:05 GMT")
		s(int(n.Add(1)), w, r)
	})
}

func open(t *testing.T, address string, m backend.Meter) *bucket {
	a, err := backend.ParseAddress(address)
	want(t, err, nil)
	b, err := New(a, keys, m, nil)
	want(t, err, nil)
	t.Cleanup(func() { b.Close() })
	return b.(*bucket)
}

// onLoopback returns a backend for a mock server.
func onLoopback(t *testing.T, s script) *bucket {
	server := httptest.NewServer(s.handler())
	t.Cleanup(server.Close)
	return open(t, "s3+"+server.URL+"/bucket/top", backend.Meter{})
}

// inBubble is onLoopback over pipes, for simulated time.
func inBubble(t *testing.T, m backend.Meter, s script) *bucket {
	l := pipes(make(chan net.Conn))
	server := &http.Server{Handler: s.handler()}
	go server.Serve(l)
	t.Cleanup(func() { server.Close() })
	b := open(t, "s3+http://mock.invalid/bucket", m)
	b.transport.http.DialContext = func(_ context.Context, _, addr string) (net.Conn, error) {
		if addr != "mock.invalid:80" {
			t.Errorf("dialed %s", addr)
		}
		local, remote := net.Pipe()
		l <- remote
		return local, nil
	}
	return b
}

type pipes chan net.Conn

func (l pipes) Addr() net.Addr { return &net.UnixAddr{} }
func (l pipes) Close() error   { close(l); return nil }
func (l pipes) Accept() (net.Conn, error) {
	if c, ok := <-l; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

func refuse(w http.ResponseWriter, status int, code, more string) {
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code>%s</Error>", code, more)
}

func TestRetries(t *testing.T) {
	t.Parallel()
	data := storetest.Random(100_000)
	b := onLoopback(t, func(n int, w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if r.Method == http.MethodPut && !bytes.Equal(body, data) || r.URL.Path != "/bucket/top/a" {
			t.Errorf("request %d is for %s, with %d bytes", n, r.URL, len(body))
		}
		switch n {
		case 1:
			refuse(w, 503, "SlowDown", "")
		case 2:
			panic(http.ErrAbortHandler)
		case 4:
			refuse(w, 500, "InternalError", "")
		case 5: // breaks off
			w.Header().Set("Content-Length", "100000")
			w.Write(data[:50_000])
		case 6:
			w.Write(data)
		}
	})
	want(t, b.Put(t.Context(), "a", data), nil)
	if got, err := b.Get(t.Context(), "a", 100_000); !bytes.Equal(got, data) {
		t.Errorf("got %d bytes and %v", len(got), err)
	}
}

func TestThrottling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		times := make(chan time.Time, 10)
		b := inBubble(t, backend.Meter{}, func(n int, w http.ResponseWriter, _ *http.Request) {
			if times <- time.Now(); n == 1 {
				w.Header().Set("Retry-After", "7")
			}
			refuse(w, 429, "TooManyRequests", "")
		})
		want(t, b.Delete(t.Context(), "a"), backend.ErrAway)
		last := <-times
		for _, seconds := range []time.Duration{7, 14, 28, 30} {
			next := <-times
			if next.Sub(last) != seconds*time.Second {
				t.Errorf("paused for %v, want %d s", next.Sub(last), seconds)
			}
			last = next
		}
	})
}

func TestRedirectsAreNotFollowed(t *testing.T) {
	t.Parallel()
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("followed") }))
	defer other.Close()
	for _, status := range []int{301, 302, 307, 308} {
		b := onLoopback(t, func(_ int, w http.ResponseWriter, r *http.Request) {
			w.Header().Set("X-Amz-Bucket-Region", "far-1")
			http.Redirect(w, r, other.URL, status)
		})
		_, err := b.Get(t.Context(), "a", 1000)
		if want(t, err, backend.ErrAway); !strings.Contains(err.Error(), "region far-1") {
			t.Errorf("%q does not name the region", err)
		}
	}
}

func TestRegion(t *testing.T) {
	t.Parallel()
	b := onLoopback(t, func(n int, w http.ResponseWriter, r *http.Request) {
		if signed := r.Header.Get("Authorization"); n == 1 {
			refuse(w, 400, "AuthorizationHeaderMalformed", "<Region>far-1</Region>")
		} else if !strings.Contains(signed, "/far-1/s3/") || n > 3 {
			t.Errorf("request %d is signed as %s", n, signed)
		}
	})
	want(t, b.Put(t.Context(), "a", nil), nil)
	want(t, b.Delete(t.Context(), "a"), nil)
	for host, region := range map[string]string{
		"s3.eu-central-1.example": "eu-central-1", "s3.dualstack.fr-par.example": "fr-par", "s3.example": "us-east-1",
		"bucket.s3.eu-west-2.example": "eu-west-2",
	} {
		if got := regionOf(host); got != region {
			t.Errorf("%s: got %s, want %s", host, got, region)
		}
	}
}

func TestRefusals(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		status        int
		code, message string
		kind          error
	}{
		{403, "InvalidAccessKeyId", "no key the-access-key", backend.ErrDenied},
		{403, "SignatureDoesNotMatch", "the-secret-key\u0085\n", backend.ErrDenied},
		{403, "RequestTimeTooSkewed", "", backend.ErrDenied},
		{403, "AccessDenied", "", backend.ErrReadOnly},
		{403, "AccessDenied", "storage cap exceeded", backend.ErrFull},
		{400, "XMinioAdminBucketQuotaExceeded", "", backend.ErrFull},
		{507, "XMinioStorageFull", "", backend.ErrFull},
		{404, "NoSuchBucket", "", backend.ErrAway},
	} {
		err := onLoopback(t, func(_ int, w http.ResponseWriter, _ *http.Request) {
			refuse(w, c.status, c.code, "<Message>"+c.message+"</Message>")
		}).Put(t.Context(), "a", nil)
		if want(t, err, c.kind); strings.Contains(err.Error(), "the-") || strings.ContainsAny(err.Error(), "\u0085\n") {
			t.Errorf("%q has a key or a control character", err)
		}
	}
}

func TestOnlyTheGivenKeysAndTLS(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "other")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "other")
	_, err := New(backend.Address{Kind: backend.S3}, backend.Credentials{}, backend.Meter{}, nil)
	want(t, err, backend.ErrDenied)

	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("no TLS") }))
	defer server.Close()
	b := open(t, "s3://"+server.Listener.Addr().String()+"/bucket", backend.Meter{})
	if want(t, b.Delete(t.Context(), "a"), backend.ErrAway); b.transport.http.Proxy != nil {
		t.Error("the transport asks for a proxy")
	}
}

func page(w io.Writer, key string, more bool) {
	fmt.Fprintf(w, "<ListBucketResult><IsTruncated>%t</IsTruncated><NextContinuationToken>next</NextContinuationToken>"+
		"<Contents><Key>%s</Key><Size>3</Size></Contents></ListBucketResult>", more, key)
}

func TestAListingIsWholeOrFails(t *testing.T) {
	t.Parallel()
	b := onLoopback(t, func(n int, w http.ResponseWriter, _ *http.Request) {
		switch n {
		case 1, 2, 3, 4:
			page(w, []string{"top/a/1", "top/a/Not ours", "other/a/2", "top/a/3"}[n-1], n < 4)
		case 5:
			page(w, "top/a/1", true)
		case 6:
			refuse(w, 403, "AccessDenied", "")
		case 7:
			page(w, strings.Repeat("a", 2*maxAnswer), false)
		}
	})
	if got, err := b.List(t.Context(), "a"); fmt.Sprint(got) != "[{a/1 3} {a/3 3}]" {
		t.Errorf("got %v and %v", got, err)
	}
	for _, kind := range []error{backend.ErrDenied, backend.ErrAway} {
		_, err := b.List(t.Context(), "a")
		want(t, err, kind)
	}
}

func TestAnObjectWithoutAnEnd(t *testing.T) {
	t.Parallel()
	_, err := onLoopback(t, func(_ int, w http.ResponseWriter, _ *http.Request) {
		for err := error(nil); err == nil; {
			_, err = w.Write(make([]byte, 1<<16))
		}
	}).Get(t.Context(), "a", 1<<20)
	want(t, err, backend.ErrTooLarge)
}

func TestOnlySilenceTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slow := func(context.Context, int) error { time.Sleep(time.Hour); return nil }
		b := inBubble(t, backend.Meter{Send: slow}, func(n int, w http.ResponseWriter, r *http.Request) {
			io.Copy(io.Discard, r.Body)
			for i := 0; n == 2 && i < 10; i++ {
				time.Sleep(backend.MaxSilence - time.Second)
				w.Write([]byte{1})
				w.(http.Flusher).Flush()
			}
			if n == 3 {
				<-r.Context().Done()
			}
		})
		want(t, b.Put(t.Context(), "a", make([]byte, 100_000)), nil)
		_, err := b.Get(t.Context(), "a", 10)
		want(t, err, nil)
		start := time.Now()
		if _, err = b.List(t.Context(), ""); time.Since(start) > backend.MaxSilence+time.Second {
			t.Errorf("gave up after %v", time.Since(start))
		}
		want(t, err, backend.ErrSilent)
	})
}

func TestAnUploadHasTheChecksumThatObjectLockWants(t *testing.T) {
	b := onLoopback(t, func(_ int, w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Content-MD5") != "kAFQmDzST7DWlj99KOF/cg==" {
			refuse(w, 400, "InvalidRequest", "")
		}
	})
	want(t, b.Put(t.Context(), "a", []byte("abc")), nil)
}

func TestAProxyThatRefusesIsNamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := inBubble(t, backend.Meter{}, func(_ int, w http.ResponseWriter, r *http.Request) {
			if r.Method != http.MethodConnect || r.Host != "far.invalid:443" || r.Header.Get("Proxy-Authorization") == "" {
				t.Errorf("the proxy got %s %s with %v", r.Method, r.Host, r.Header)
			}
			w.WriteHeader(http.StatusForbidden)
		})
		b.transport.address.Host, b.transport.address.PlainHTTP = "far.invalid", false
		b.transport.useProxy(func() *url.URL {
			return &url.URL{Scheme: "http", User: url.UserPassword("me", "password"), Host: "mock.invalid"}
		})
		err := b.Delete(t.Context(), "a")
		if want(t, err, backend.ErrAway); !strings.Contains(err.Error(), "the proxy at mock.invalid answers: 403") {
			t.Errorf("%q does not name the proxy", err)
		}
	})
}
