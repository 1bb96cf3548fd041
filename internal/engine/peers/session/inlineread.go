package session

import (
	"io"
	"slices"
	"sync"

	"resonate/internal/folder"
	"resonate/merkle"
	"resonate/syncproto"
)

// This file reads the small files that are sent with their announcements (announceround.go). It uses no state of the
// loop, so a worker can run it.

// roundBuffers pools the buffers for the bundled files of a round. A buffer is needed only until the round is encoded.
var roundBuffers = sync.Pool{New: func() any { return new([]byte) }}

// sendWithContents reads the contents that announcements still lack, and sends them.
func sendWithContents(fo *folder.Folder, p *Peer, list []syncproto.Announcement) {
	buffer := roundBuffers.Get().(*[]byte)
	defer roundBuffers.Put(buffer)
	*buffer = (*buffer)[:0]
	for i := range list {
		if a := &list[i]; a.Data != nil && len(a.Data) == 0 {
			a.Data = readInline(fo, a.Path, a.Entry.Size)
		}
		*buffer = readBundled(fo, &list[i], *buffer)
	}
	for m := range syncproto.SplitAnnouncements(list, announceSize) {
		p.transmit(m)
	}
}

// ReadInline reads a small file. It returns nil if it cannot, and the peer then asks for the content. The peer checks
// by the hash that the bytes are those announced.
func (s *Manager) ReadInline(path string, size int64) []byte { return readInline(s.folder, path, size) }

func readInline(fo *folder.Folder, path string, size int64) []byte {
	data := make([]byte, size)
	if !readSmall(fo, path, data) {
		return nil
	}
	return data
}

// readBundled reads the bundled files of a that are not in memory into buffer, and returns the grown buffer. If one
// cannot be read, the bundle is sent without any contents, and the peer fetches each file.
func readBundled(fo *folder.Folder, a *syncproto.Announcement, buffer []byte) []byte {
	for i := 0; i < len(a.Contents); i++ {
		if f := &a.Files[i]; int64(len(a.Contents[i])) < f.Size {
			start := len(buffer)
			buffer = slices.Grow(buffer, int(f.Size))[:start+int(f.Size)]
			if a.Contents[i] = buffer[start:]; !readSmall(fo, merkle.Join(a.Path, f.Name), a.Contents[i]) {
				a.Contents = nil
			}
		}
	}
	return buffer
}

// readSmall fills data from the start of a file. It returns false if the read fails, or the ignore rules forbid sending
// the file.
func readSmall(fo *folder.Folder, path string, data []byte) bool {
	if !fo.Rules.MaySend(path) {
		return false
	}
	f, err := fo.Root.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	_, err = io.ReadFull(f, data)
	return err == nil
}
