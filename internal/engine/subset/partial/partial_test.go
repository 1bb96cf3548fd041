package partial

import (
	"context"
	"errors"
	"strings"
	"syscall"
	"testing"

	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/transfer"
	"resonate/internal/folder/index"
	"resonate/internal/test/fakepeer"
	"resonate/internal/test/fixture"
	"resonate/merkle"
)

// A fakeHost lacks one file, which a peer has.
type fakeHost struct {
	content  string
	fits     bool
	fetchErr error
}

func (h fakeHost) Missing(string) *merkle.Attributes {
	return &fixture.File(h.content, merkle.NodeID{1}, 1).Attributes
}

func (h fakeHost) Fits(context.Context, string, int64) bool  { return h.fits }
func (h fakeHost) Fetch(context.Context, string) error       { return h.fetchErr }
func (h fakeHost) FetchBehind(context.Context, string) error { return h.fetchErr }
func (fakeHost) Job(string, merkle.Hash) *transfer.Job       { return nil }

func (h fakeHost) Locations(path string) []transfer.Location {
	return []transfer.Location{{Source: fakepeer.Files{path: h.content}.Source(), Path: path}}
}

func TestOpenStreamsWhatTheDiskCannotHold(t *testing.T) {
	small, large := "a small file", strings.Repeat("-", minPartialSize)+"a large file"
	for _, row := range []struct {
		name     string
		host     fakeHost
		streamed bool
		err      error
	}{
		{"a small file is downloaded", fakeHost{small, true, nil}, false, nil},
		{"it does not fit", fakeHost{small, false, nil}, true, nil},
		{"the disk fills up", fakeHost{large, true, syscall.ENOSPC}, true, nil},
		{"the download fails", fakeHost{large, true, syscall.EIO}, false, syscall.EIO},
	} {
		t.Run(row.name, func(t *testing.T) {
			f := fixture.New(t)
			r := Reader{Loop: f.Loop, Receiver: transfer.NewReceiver(t.Context(), transfer.Options{Folder: f.Folder, History: f.History}), Host: row.host, Log: f.Log}
			c, err := r.Open(t.Context(), "f")
			if (c != nil) != row.streamed || !errors.Is(err, row.err) {
				t.Fatalf("streamed: %v, error: %v; want %v, %v", c != nil, err, row.streamed, row.err)
			}
			if c == nil {
				return
			}
			defer c.Close()
			end := make([]byte, 4)
			if _, err := c.ReadAt(t.Context(), end, c.Size()-4); err != nil || string(end) != "file" || c.File() != nil {
				t.Errorf("read %q, %v, stored in %v; want the end of the file, not stored", end, err, c.File())
			}
		})
	}
}

func TestReaderThatHasGivenUpLetsTheDownloadEnd(t *testing.T) {
	f := fixture.New(t)
	r := &Reader{Loop: f.Loop, Sessions: new(session.Manager), Receiver: transfer.NewReceiver(t.Context(), transfer.Options{
		Folder: f.Folder, History: f.History, Post: f.Loop.Post, Blocks: func(string) (merkle.BlockList, error) { return nil, nil },
	})}
	const content = "content"
	ended := false
	job := &transfer.Job{
		Path: "f", Entry: fixture.File(content, merkle.NodeID{1}, 1), Blocks: merkle.BlocksIn([]byte(content)),
		Temp: f.Folder.TempName(), Ended: func(index.Disk, error) { ended = true },
	}
	job.MakeLong([]*transfer.Source{transfer.NewSource(transfer.Link{})}, transfer.LocalSources{}, false)
	r.Receiver.CopyLocal(job) // the block now waits for a stream
	c := r.newDownload(job.Path, &job.Entry.Attributes, func() {})
	c.job = job
	c.ahead.Store(r.Receiver.ReadAhead(job))
	close(c.over)
	if err := c.Await(t.Context(), 0, 1); err != errNotDownloading {
		t.Errorf("got %v, want %v", err, errNotDownloading)
	}
	c.Close()
	r.Receiver.Cancel(job)
	f.Until(func() bool { return ended })
}
