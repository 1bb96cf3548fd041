package replica

import (
	"fmt"
	"strings"
	"testing"

	"resonate/merkle"
	"resonate/syncproto"
)

// TestSmallFilesArriveWithoutBlockRequests has a newcomer take many small files in without asking for a single block.
func TestSmallFilesArriveWithoutBlockRequests(t *testing.T) {
	t.Parallel()
	tr := tree{"empty": ""}
	for i := range 300 {
		tr[fmt.Sprintf("d%d/f%d", i%7, i)] = strings.Repeat(fmt.Sprint(i), i)
	}
	a, b := startNode(t, "a", tr), startNode(t, "b", nil)
	until(t, "a has scanned", func() bool { return a.entry("d6/f300") == nil && a.entry("d5/f299") != nil })
	connect(a, b)
	holds(t, tr, a, b)
	if got := b.replica().backlog.transfers.Received.Load(); got != 0 {
		t.Errorf("bytes of blocks: got %d, want 0", got)
	}
}

// TestWrongInlineContentIsFetchedAgain has bytes of another version come with an announcement: the right ones are asked
// for.
func TestWrongInlineContentIsFetchedAgain(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n", nil)
	l := newLiar(n, 0x11)
	l.serve(texts{"f": "right"})
	l.meet()
	l.tells(syncproto.Announcement{Path: "f", Entry: l.entry(file("right")), Data: []byte("wrong")})
	until(t, "f is there", func() bool { return n.tree()["f"] == "right" })
}

// texts serves files of one block.
type texts map[string]string

type textFile struct{ *strings.Reader }

func (textFile) Close() error { return nil }

func (t texts) OpenContent(path string, _ merkle.Hash) (syncproto.Content, error) {
	return textFile{strings.NewReader(t[path])}, nil
}

func (t texts) List(path string, _ merkle.Hash) (merkle.BlockList, error) {
	list, _, err := merkle.Split(strings.NewReader(t[path]), nil)
	return list, err
}
