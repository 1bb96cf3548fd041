package s3

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/minio/minio-go/v7/pkg/signer"

	"resonate/internal/store/backend"
	"resonate/pkg/timers"
)

// placeholder is the host and the bucket that minio-go is given. It would replace Amazon's hosts by others, so it is
// given neither the real address nor the keys. The transport addresses and signs each request.
const placeholder = "store.invalid"

const (
	defaultRegion = "us-east-1"
	maxRequests   = backend.MaxListing / 100 // of one call, against a listing that never ends
	maxIdle       = 8                        // connections
	idleTime      = 90 * time.Second         // longer than the time between two polls

	// The pause of all requests after the service has asked to slow down. It doubles until a request succeeds.
	minPause = 250 * time.Millisecond
	maxPause = 30 * time.Second
)

var errLongAnswer = errors.New("the server's answer is too long")

// A transport sends requests to one host. It follows no redirect.
type transport struct {
	address backend.Address
	keys    backend.Credentials
	meter   backend.Meter
	http    *http.Transport

	mu        sync.Mutex
	region    string
	pause     timers.Backoff
	notBefore time.Time
}

func newTransport(a backend.Address, keys backend.Credentials, m backend.Meter) *transport {
	return &transport{address: a, keys: keys, meter: m, region: cmp.Or(a.Region, regionOf(a.Host)), http: &http.Transport{
		DialContext:            (&net.Dialer{Timeout: backend.MaxSilence}).DialContext,
		TLSHandshakeTimeout:    backend.MaxSilence,
		DisableCompression:     true,
		MaxIdleConnsPerHost:    maxIdle,
		IdleConnTimeout:        idleTime,
		MaxResponseHeaderBytes: 64 << 10,
	}}
}

// useProxy sends the requests through a proxy, whenever there is one.
func (t *transport) useProxy(proxy Proxy) {
	t.http.Proxy = func(*http.Request) (*url.URL, error) { return proxy(), nil }
	t.http.OnProxyConnectResponse = func(_ context.Context, at *url.URL, _ *http.Request, resp *http.Response) error {
		if resp.StatusCode != http.StatusOK {
			return fmt.Errorf("the proxy at %s answers: %s", at.Host, resp.Status)
		}
		return nil
	}
}

// regionOf guesses the region from a host such as s3.eu-central-1.amazonaws.com. Many services name theirs so.
func regionOf(host string) string {
	if m := regexp.MustCompile(`^(?:.*\.)?s3[.-](?:dualstack\.)?([a-z]{2}-[a-z0-9-]+)\.`).FindStringSubmatch(host); m != nil {
		return m[1]
	}
	return defaultRegion
}

// learnRegion adopts the region that the service has named in an error, unless the address has one. It reports whether
// the call was signed for another.
func (t *transport) learnRegion(c *call, region string) bool {
	if region == c.region || t.address.Region != "" || !backend.PlainWord(region) {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.region = region
	return true
}

// A call is the state of one call of minio-go, which may make several requests, one after the other.
type call struct {
	ctx     context.Context // has the call as a value
	cancel  context.CancelCauseFunc
	silence backend.Silence
	meter   backend.Meter
	region  string

	upload     []byte
	uploadHash string
	uploads    sync.WaitGroup // bodies that package http may still read
	most       int64          // bytes of an answer

	requests int
	failure  error // of the last request, if it got no whole answer
	brokeOff bool  // that was in the body of the answer, where minio-go does not retry
}

type callKey struct{}

func (t *transport) begin(ctx context.Context, upload []byte, most int64) *call {
	hash := sha256.Sum256(upload) // with it, the service refuses an upload that was damaged on the way
	c := &call{upload: upload, uploadHash: hex.EncodeToString(hash[:]), most: most}
	c.ctx, c.cancel = context.WithCancelCause(context.WithValue(ctx, callKey{}, c))
	c.silence.Expired = func() { c.cancel(backend.ErrSilent) }
	c.meter = c.silence.Excuse(t.meter)
	c.meter.Send = c.final(c.meter.Send)
	c.meter.Receive = c.final(c.meter.Receive)
	t.mu.Lock()
	defer t.mu.Unlock()
	c.region = t.region
	c.silence.Wait()
	return c
}

// final makes an error of the meter end the call, without a retry.
func (c *call) final(pass func(context.Context, int) error) func(context.Context, int) error {
	return func(ctx context.Context, n int) error {
		c.silence.Heard()
		err := pass(ctx, n)
		if err != nil {
			c.cancel(err)
		}
		return err
	}
}

// end takes minio-go's result, and returns the most precise error.
func (c *call) end(err error) error {
	if cause := context.Cause(c.ctx); err != nil && cause != nil {
		err, c.brokeOff = ownError{cause}, false
	} else if err != nil && c.failure != nil {
		err = c.failure
	}
	c.cancel(nil)
	c.uploads.Wait()
	c.silence.Done()
	return err
}

// RoundTrip implements http.RoundTripper.
func (t *transport) RoundTrip(req *http.Request) (*http.Response, error) {
	if req.Body != nil {
		defer req.Body.Close()
	}
	c := req.Context().Value(callKey{}).(*call)
	if c.requests++; c.requests > maxRequests {
		c.cancel(backend.ErrTooMany)
	}
	if err := t.waitForTurn(c); err != nil {
		return nil, err
	}
	t.meter.Count()
	resp, err := t.http.RoundTrip(t.prepare(c, req))
	if c.failure, c.brokeOff = err, false; err != nil {
		return nil, err
	}
	c.silence.Heard()
	t.pace(resp)
	resp.Header.Del("Location") // a redirect is an error like any other
	resp.Body = &answer{resp.Body, c, c.most}
	return resp, nil
}

// prepare returns the request with the real host and bucket, a metered body, and a signature.
func (t *transport) prepare(c *call, req *http.Request) *http.Request {
	req = req.Clone(c.ctx)
	req.URL.Scheme, req.URL.Host, req.Host = "https", t.address.Server(), ""
	if t.address.PlainHTTP {
		req.URL.Scheme = "http"
	}
	bucket := strings.TrimSuffix("/"+t.address.Bucket, "/")
	req.URL.Path = strings.Replace(req.URL.Path, "/"+placeholder, bucket, 1)
	req.URL.RawPath = strings.Replace(req.URL.RawPath, "/"+placeholder, bucket, 1)
	if req.Body != nil {
		c.uploads.Add(1)
		req.Body = upload{c.meter.Sending(c.ctx, bytes.NewReader(c.upload)), sync.OnceFunc(c.uploads.Done)}
	}
	req.Header.Set("X-Amz-Content-Sha256", c.uploadHash)
	return signer.SignV4(*req, t.keys.AccessKey, t.keys.SecretKey, "", c.region)
}

// waitForTurn waits until the pause is over that the service has asked for.
func (t *transport) waitForTurn(c *call) error {
	t.mu.Lock()
	wait := time.Until(t.notBefore)
	t.mu.Unlock()
	if wait <= 0 {
		return c.ctx.Err()
	}
	c.silence.Done()
	defer c.silence.Wait()
	return timers.Sleep(c.ctx, wait)
}

// pace starts a pause if the service throttles requests. Amazon answers 503 then, and others 429.
func (t *transport) pace(resp *http.Response) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if resp.StatusCode != http.StatusServiceUnavailable && resp.StatusCode != http.StatusTooManyRequests {
		t.pause.Reset()
		return
	}
	least := max(minPause, retryAfter(resp.Header.Get("Retry-After")))
	t.notBefore = time.Now().Add(t.pause.Next(least, maxPause))
}

// retryAfter reads the header of that name, which has seconds or a date.
func retryAfter(header string) time.Duration {
	if date, err := http.ParseTime(header); err == nil {
		return time.Until(date)
	}
	seconds, _ := strconv.ParseUint(header, 10, 16) // 0 if it is malformed, and the highest if it is too large
	return time.Duration(seconds) * time.Second
}

// An upload is the body of a request.
type upload struct {
	io.Reader
	closed func()
}

func (u upload) Close() error {
	u.closed()
	return nil
}

// An answer is the body of a response. It is bounded, since minio-go reads whatever comes.
type answer struct {
	io.ReadCloser
	call *call
	left int64
}

func (a *answer) Read(p []byte) (int, error) {
	if a.left < 0 {
		a.call.failure = errLongAnswer
		return 0, errLongAnswer
	}
	n, err := a.ReadCloser.Read(p)
	a.left -= int64(n)
	a.call.silence.Heard()
	if err != nil && err != io.EOF {
		a.call.failure, a.call.brokeOff = err, true
	}
	return n, err
}
