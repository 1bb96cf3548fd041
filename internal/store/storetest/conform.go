// Package storetest is for tests alone. It has the conformance suite for the backends of a store, and gives tests the
// servers that .ci/with-s3 runs.
package storetest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"

	"golang.org/x/sync/errgroup"

	"resonate/internal/store/backend"
)

const noLimit = 16 << 20

// An Opener returns a backend for a new, empty place.
type Opener func(t *testing.T, m backend.Meter) backend.Backend

// Conform checks what every backend must do.
func Conform(t *testing.T, open Opener) {
	for name, check := range map[string]func(*testing.T, backend.Backend){
		"round trips": roundTrips, "missing": missing, "limit": limit, "listing": listing, "long listing": longListing,
		"bad names": badNames, "cancelled": cancelled, "atomic": atomicPut,
	} {
		t.Run(name, func(t *testing.T) { check(t, created(t, open, backend.Meter{})) })
	}
	t.Run("no store", func(t *testing.T) {
		b := open(t, backend.Meter{})
		defer b.Close()
		if _, err := b.Get(t.Context(), backend.KeyName, noLimit); !errors.Is(err, backend.ErrNoStore) {
			Want(t, err, backend.ErrMissing)
		}
	})
}

// ConformMeter checks that a backend reports its traffic, and obeys the meter.
func ConformMeter(t *testing.T, open Opener) {
	var sent, received, requests atomic.Int64
	var stop atomic.Bool
	errStop := errors.New("stop")
	count := func(sum *atomic.Int64) func(context.Context, int) error {
		return func(_ context.Context, n int) error {
			if sum.Add(int64(n)) > 100_000 && stop.Load() || n > 32<<10 {
				return errStop
			}
			return nil
		}
	}
	b := created(t, open, backend.Meter{Send: count(&sent), Receive: count(&received), Request: func() { requests.Add(1) }})
	sent.Store(0)
	requests.Store(0)
	data := Random(1 << 20)
	put(t, b, "a/b", data)
	wantData(t, b, "a/b", data)
	wantNames(t, b, "a", "a/b")
	if sent.Load() != 1<<20 || received.Swap(0) != 1<<20 || requests.Load() != 3 {
		t.Errorf("metered %d bytes sent and %d requests, want 1 MiB each way and 3", sent.Load(), requests.Load())
	}

	stop.Store(true)
	sent.Store(0)
	Want(t, b.Put(t.Context(), "a/c", data), errStop)
	_, err := b.Get(t.Context(), "a/b", noLimit)
	Want(t, err, errStop)
	wantNames(t, b, "a", "a/b")
}

func created(t *testing.T, open Opener, m backend.Meter) backend.Backend {
	b := open(t, m)
	t.Cleanup(func() { b.Close() })
	put(t, b, backend.KeyName, []byte("a key"))
	return b
}

func roundTrips(t *testing.T, b backend.Backend) {
	for _, size := range []int{0, 1, 32 << 10, 32<<10 + 1, 9 << 20} {
		data := Random(size)
		put(t, b, "packs/node/ab/object.1", data) // each replaces the one before
		wantData(t, b, "packs/node/ab/object.1", data)
	}
}

func missing(t *testing.T, b backend.Backend) {
	put(t, b, "a/b", []byte("b"))
	for _, name := range []string{"a/b", "a/b", "x/y/z"} {
		Want(t, b.Delete(t.Context(), name), nil)
		_, err := b.Get(t.Context(), name, noLimit)
		Want(t, err, backend.ErrMissing)
	}
	wantNames(t, b, "", backend.KeyName)
}

func limit(t *testing.T, b backend.Backend) {
	put(t, b, "a", Random(100_000))
	_, err := b.Get(t.Context(), "a", 100_000)
	Want(t, err, nil)
	_, err = b.Get(t.Context(), "a", 99_999)
	Want(t, err, backend.ErrTooLarge)
}

func listing(t *testing.T, b backend.Backend) {
	all := []string{"a-b", "a/b.1", "a/c/d/e", "ab/c", backend.KeyName}
	for _, name := range all[:4] {
		put(t, b, name, []byte(name))
	}
	wantNames(t, b, "", all...)
	wantNames(t, b, "a", all[1:3]...)
	wantNames(t, b, "a/", all[1:3]...)
	wantNames(t, b, "a/c", all[2])
	wantNames(t, b, "none/at/all")
	if got, _ := b.List(t.Context(), "ab"); !slices.Equal(got, []backend.Object{{Name: "ab/c", Size: 4}}) {
		t.Errorf("got %v, want ab/c with 4 bytes", got)
	}
}

// longListing needs two pages of S3. Its writers also race to make the directories.
func longListing(t *testing.T, b backend.Backend) {
	count := 1100
	if testing.Short() {
		count = 44
	}
	var names []string
	var group errgroup.Group
	group.SetLimit(16)
	for i := range count {
		name := fmt.Sprintf("packs/node/%02x/%04d", i/(count-10), i)
		names = append(names, name)
		group.Go(func() error { return b.Put(t.Context(), name, []byte{1}) })
	}
	Want(t, group.Wait(), nil)
	wantNames(t, b, "packs", names...)
}

func badNames(t *testing.T, b backend.Backend) {
	for _, name := range []string{"", "/a", "a/", "a//b", "../a", "a/./b", "A", `a\b`, "a:b", "a b", "a?b", "a."} {
		_, err := b.Get(t.Context(), name, noLimit)
		if err == nil || b.Put(t.Context(), name, nil) == nil || b.Delete(t.Context(), name) == nil {
			t.Errorf("the name %q is accepted", name)
		}
	}
	if _, err := b.List(t.Context(), ".."); err == nil {
		t.Error("the directory .. is listed")
	}
}

func cancelled(t *testing.T, b backend.Backend) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, getErr := b.Get(ctx, backend.KeyName, noLimit)
	_, listErr := b.List(ctx, "")
	for _, err := range []error{getErr, listErr, b.Put(ctx, "a", nil), b.Delete(ctx, backend.KeyName)} {
		Want(t, err, context.Canceled)
	}
	wantNames(t, b, "", backend.KeyName)
}

// atomicPut reads an object while it is written.
func atomicPut(t *testing.T, b backend.Backend) {
	data := Random(2 << 20)
	done := make(chan error, 1)
	go func() { done <- b.Put(t.Context(), "a/b", data) }()
	for len(done) == 0 {
		got, err := b.Get(t.Context(), "a/b", noLimit)
		if !errors.Is(err, backend.ErrMissing) && !bytes.Equal(got, data) {
			t.Errorf("got %d bytes and %v, want all of the object or nothing", len(got), err)
			break
		}
	}
	Want(t, <-done, nil)
}

// Random returns bytes that cannot be compressed. They are the same in each call.
func Random(size int) []byte {
	data := make([]byte, size)
	rand.NewChaCha8([32]byte{}).Read(data)
	return data
}

// Want ends the test unless err is of the given kind, which may be nil.
func Want(t testing.TB, err, kind error) {
	t.Helper()
	if !errors.Is(err, kind) {
		t.Fatalf("got the error %q, want %q", fmt.Sprint(err), fmt.Sprint(kind))
	}
}

func put(t *testing.T, b backend.Backend, name string, data []byte) {
	t.Helper()
	Want(t, b.Put(t.Context(), name, data), nil)
}

func wantData(t *testing.T, b backend.Backend, name string, want []byte) {
	t.Helper()
	if got, err := b.Get(t.Context(), name, noLimit); err != nil || !bytes.Equal(got, want) {
		t.Errorf("%s: got %d bytes and %v, want the %d that were put", name, len(got), err, len(want))
	}
}

func wantNames(t *testing.T, b backend.Backend, dir string, want ...string) {
	t.Helper()
	got, err := b.List(t.Context(), dir)
	if err != nil || !slices.EqualFunc(got, want, func(o backend.Object, name string) bool { return o.Name == name }) {
		t.Errorf("list %q: got %d objects %.200s and %v, want %d", dir, len(got), fmt.Sprint(got), err, len(want))
	}
}
