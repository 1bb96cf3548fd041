package history

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"resonate/merkle"
)

// encode returns the bytes of messages on a stream.
func encode(messages ...message) []byte {
	var b bytes.Buffer
	c := newConn(&b, &b)
	for _, m := range messages {
		_ = c.send(m) // to memory
	}
	return b.Bytes()
}

// answering returns a client whose peer sends the given bytes, whatever it is asked.
func answering(t *testing.T, answer []byte) *client {
	c, err := dial(t.Context(), Peer{Ahead: time.Hour, Open: func(context.Context) (io.ReadWriteCloser, error) {
		return struct {
			io.ReadCloser
			io.Writer
		}{io.NopCloser(bytes.NewReader(answer)), io.Discard}, nil
	}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.close)
	return c
}

func all(path string) listing { return listing{paths: pathSetOf(path)} }

var (
	threeBytes = merkle.Attributes{Kind: merkle.File, Size: 3}
	listOfOne  = encode(message{path: "d/f", time: 2 * time.Hour.Microseconds(), attrs: threeBytes}, message{end: true})
)

func TestListIsCheckedAndDated(t *testing.T) {
	list, _, err := answering(t, listOfOne).list(all("d"))
	if err != nil || len(list) != 1 || list[0].Time.Unix() != 3600 {
		t.Errorf("got %+v, %v, want one version, dated by this node's clock", list, err)
	}
	for _, path := range []string{"other", "d/../../x", "/d", "", ".resonate/marker"} {
		asked := map[bool]string{true: "d"}[path == "other"]
		if _, _, err := answering(t, encode(message{path: path, attrs: threeBytes}, message{end: true})).list(all(asked)); !errors.Is(err, merkle.ErrFormat) {
			t.Errorf("list with %q: got %v, want ErrFormat", path, err)
		}
	}
}

func TestContentIsBounded(t *testing.T) {
	head, end := message{attrs: threeBytes}, message{end: true}
	for name, answer := range map[string][]byte{
		"more":         encode(head, message{data: []byte("four")}, end),
		"more zeros":   encode(head, message{zeros: 4}, end),
		"less":         encode(head, message{data: []byte("2b")}, end),
		"nothing":      encode(end),
		"larger":       encode(message{attrs: merkle.Attributes{Kind: merkle.File, Size: 4}}, message{zeros: 4}, end),
		"long message": {0, 0xff, 0, 0},
	} {
		c := answering(t, append(bytes.Clone(listOfOne), answer...))
		list, _, _ := c.list(all(""))
		if _, err := c.get(list[0], io.Discard); !errors.Is(err, merkle.ErrFormat) {
			t.Errorf("%s: got %v, want ErrFormat", name, err)
		}
	}
}

func TestSilentPeerIsGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		here, there := net.Pipe()
		defer there.Close()
		c, err := dial(t.Context(), Peer{Open: func(context.Context) (io.ReadWriteCloser, error) { return here, nil }})
		if err != nil {
			t.Fatal(err)
		}
		defer c.close()
		if _, _, err := c.list(all("")); err != errSilent {
			t.Errorf("got %v, want %v", err, errSilent)
		}
	})
}

func TestOnlyWhatWasListedIsServed(t *testing.T) {
	var out bytes.Buffer
	err := new(Restorer).Serve(t.Context(), struct {
		io.Reader
		io.Writer
	}{bytes.NewReader(encode(message{get: 1}, message{path: "../x"}, message{path: ".resonate"})), &out}, Requester{})
	for _, want := range []string{"not listed", "invalid path", "reserved for resonate"} {
		if err != nil || !strings.Contains(out.String(), want) {
			t.Errorf("got %q, %v, want a refusal with %q", &out, err, want)
		}
	}
}

func FuzzAnswers(f *testing.F) {
	f.Add(append(bytes.Clone(listOfOne), encode(message{attrs: threeBytes}, message{data: []byte("a")}, message{zeros: 2}, message{end: true})...))
	f.Add(encode(message{failure: "no"}))
	f.Fuzz(func(t *testing.T, answer []byte) {
		c := answering(t, answer)
		list, _, _ := c.list(all("d"))
		for _, v := range list {
			var got counter
			if _, _ = c.get(v, &got); int64(got) > v.Size {
				t.Errorf("got %d bytes of a version of %d", got, v.Size)
			}
		}
	})
}

type counter int64

func (c *counter) Write(p []byte) (int, error) { *c += counter(len(p)); return len(p), nil }
