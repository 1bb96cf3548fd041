package syncproto

import (
	"bytes"
	"io"
	"testing"

	"resonate/merkle"
)

// A briefSource has one file, and counts its open handles. As a stream, it notes how many are open when Serve waits.
type briefSource struct {
	Source
	requests     io.Reader
	opened, open int
	whileWaiting int
}

func (s *briefSource) Brief() bool { return true }

func (s *briefSource) OpenContent(string, merkle.Hash) (Content, error) {
	s.opened++
	s.open++
	return s, nil
}

func (s *briefSource) ReadAt(b []byte, _ int64) (int, error) { return len(b), nil }
func (s *briefSource) Close() error                          { s.open--; return nil }

func (s *briefSource) Read(b []byte) (int, error) {
	s.whileWaiting += s.open
	return s.requests.Read(b)
}

func (s *briefSource) Write(b []byte) (int, error) {
	s.whileWaiting += s.open
	return len(b), nil
}

func TestBriefSourceHasNoOpenFileWhileServeWaits(t *testing.T) {
	want := Want{Path: "f", Block: merkle.Block{Size: 100}}
	request, err := appendFrame(nil, &BlockRequest{Wants: []Want{want, want}}, maxBlockFrame)
	if err != nil {
		t.Fatal(err)
	}
	s := &briefSource{requests: bytes.NewReader(request)}
	if err := Serve(s, s); err != nil || s.opened != 1 || s.whileWaiting != 0 {
		t.Errorf("got %v; the file was opened %d times, and was open in %d waits", err, s.opened, s.whileWaiting)
	}
}
