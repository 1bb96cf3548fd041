package sftp

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pkg/sftp"

	"resonate/internal/network/sshlogin"
	"resonate/internal/store/backend"
	"resonate/internal/store/storetest"
)

var want = storetest.Want

// A mock is a server in memory, whose connections can break or fall silent.
type mock struct {
	server *server
	files  sftp.Handlers
	dials  atomic.Int64
	ended  atomic.Int64 // connections
	budget atomic.Int64 // bytes that it sends before the connection breaks, if that is positive
	writes atomic.Int64 // which write of the client finds that ssh has exited, if that is positive
	silent atomic.Int64 // the connections up to this number send nothing
}

type mockConn struct {
	net.Conn
	*mock
	number int64
}

func (c mockConn) Write(p []byte) (int, error) {
	if c.number <= c.silent.Load() {
		return len(p), nil
	}
	if c.budget.Load() > 0 && c.budget.Add(-int64(len(p))) <= 0 {
		c.Close()
	}
	return c.Conn.Write(p)
}

type clientConn struct {
	net.Conn
	*mock
}

func (c clientConn) Write(p []byte) (int, error) {
	if c.writes.Add(-1) == 0 {
		return 0, io.EOF // as sshconn has it for a program that has exited without a word
	}
	return c.Conn.Write(p)
}

// readers hide the files of sftp.InMemHandler, which would stay broken after a lost connection.
type readers struct{ sftp.FileReader }

func (r readers) Fileread(req *sftp.Request) (io.ReaderAt, error) {
	file, err := r.FileReader.Fileread(req)
	return struct{ io.ReaderAt }{file}, err
}

func openMock(t *testing.T, meter backend.Meter) (*mock, backend.Backend) {
	m := &mock{files: sftp.InMemHandler()}
	m.files.FileGet = readers{m.files.FileGet}
	m.server = newServer(sshlogin.Target{Host: "mock"}, func(context.Context) (io.ReadWriteCloser, error) {
		local, remote := net.Pipe()
		server := sftp.NewRequestServer(mockConn{remote, m, m.dials.Add(1)}, m.files)
		go func() {
			server.Serve()
			m.ended.Add(1)
		}()
		return clientConn{local, m}, nil
	})
	b := m.server.backend("/store", meter)
	t.Cleanup(func() { b.Close() })
	want(t, b.Put(t.Context(), backend.KeyName, nil), nil)
	return m, b
}

func TestStoresOfOneAccountShareALogin(t *testing.T) {
	m, first := openMock(t, backend.Meter{})
	second := m.server.backend("/other", backend.Meter{})
	want(t, second.Put(t.Context(), backend.KeyName, nil), nil)
	want(t, first.Put(t.Context(), "a", nil), nil)
	if _, err := second.Get(t.Context(), "a", 1); !errors.Is(err, backend.ErrMissing) || m.dials.Load() != 1 {
		t.Errorf("got %v for the other store's object, and %d logins", err, m.dials.Load())
	}
}

func TestALostConnectionIsMadeAgain(t *testing.T) {
	m, b := openMock(t, backend.Meter{})
	data := storetest.Random(100_000)
	want(t, b.Put(t.Context(), "a/b", data), nil)
	for budget := int64(1); budget < 400; budget += 9 { // it breaks in each answer: none may pass for the end
		m.budget.Store(budget)
		if got, err := b.List(t.Context(), "a"); len(got) != 1 {
			t.Fatalf("after %d bytes: got %v and %v", budget, got, err)
		}
		m.budget.Store(budget * 250)
		if got, err := b.Get(t.Context(), "a/b", 100_000); !bytes.Equal(got, data) {
			t.Fatalf("after %d bytes: got %d bytes and %v", budget*250, len(got), err)
		}
	}
}

func TestTheExitOfSSHIsNotTheEndOfAFile(t *testing.T) {
	m, b := openMock(t, backend.Meter{})
	want(t, b.Put(t.Context(), "a", []byte("data")), nil)
	for write := range int64(8) {
		m.writes.Store(write)
		if got, err := b.Get(t.Context(), "a", 10); string(got) != "data" {
			t.Fatalf("at write %d: got %q and %v", write, got, err)
		}
	}
}

func TestOnlySilenceTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, b := openMock(t, backend.Meter{Send: func(context.Context, int) error { time.Sleep(time.Hour); return nil }})
		want(t, b.Put(t.Context(), "a", []byte{1}), nil)
		time.Sleep(idleTime - time.Second)
		want(t, b.Delete(t.Context(), "a"), nil)
		if m.dials.Load() != 1 {
			t.Errorf("connected %d times, want once", m.dials.Load())
		}

		m.silent.Store(1) // the old connection is dead, and a new one works
		want(t, b.Delete(t.Context(), "a"), nil)
		m.silent.Store(100)
		want(t, b.Delete(t.Context(), "a"), backend.ErrSilent)

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		start := time.Now()
		if want(t, b.Delete(ctx, "a"), context.DeadlineExceeded); time.Since(start) > time.Second+cancelGrace {
			t.Errorf("a cancelled call took %v", time.Since(start))
		}
	})
}

func TestFailuresOfSSH(t *testing.T) {
	for words, kind := range map[string]error{
		"Host key verification failed.": backend.ErrDenied,
		"Connection refused":            backend.ErrAway,
	} {
		b := newServer(sshlogin.Target{Host: "mock"}, func(context.Context) (io.ReadWriteCloser, error) {
			return nil, errors.New(words)
		}).backend("/", backend.Meter{})
		want(t, b.Delete(t.Context(), "a"), kind)
	}
}

func TestAnIdleConnectionIsClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, b := openMock(t, backend.Meter{})
		for round := range int64(2) {
			time.Sleep(idleTime + time.Second)
			if got := m.ended.Load(); got != round+1 {
				t.Errorf("%d connections have ended, want %d", got, round+1)
			}
			want(t, backend.Probe(t.Context(), b), nil)
		}
	})
}
