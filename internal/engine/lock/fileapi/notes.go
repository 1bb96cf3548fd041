package fileapi

import (
	"crypto/rand"
	"os"
	"path/filepath"

	"resonate/internal/folder"
	"resonate/internal/folder/statefile"
)

// A put is a script's request to write a file under a lock. The node may be killed after it has written the file, but
// before it has answered the script, and another put may write the path meanwhile. The first one must not then come
// back as a conflict copy.
//
// So this file records the puts that are in progress. The next run withholds each unanswered one until it has the
// peers' versions (publish_putrecovery.go in package replica). If one of them was made under a later lock, it replaces
// the put, which goes to the history. Otherwise the put is announced. Package recovery has by then undone the puts that
// were interrupted before any peer could know of them.

// note records on disk that a script's changes are about to be written. The caller calls answered before the script
// gets its answer, which removes the record.
func (s *Server) note(changes ...*Change) (answered func()) {
	var text []byte
	for _, c := range changes {
		if c.File != nil {
			text = statefile.Puts.AppendLine(text, c.File.Blocks.Root(), c.Path)
		}
	}
	file := statefile.Puts.For(rand.Text())
	if err := file.Write(s.Folder.State, text); err != nil {
		s.Log.Debug("cannot log an upload: after a crash it may reappear as a conflict copy", "cause", err)
	}
	return func() {
		if s.Loop.Context().Err() == nil { // otherwise the node is stopping, and the script may get no answer
			_ = file.Remove(s.Folder.State)
		}
	}
}

// Unanswered calls found with the path and the content hash of each script's upload that an earlier run did not answer.
// It returns the files that record them, which the caller removes when it has handled them.
func (s *Server) Unanswered(found func(path, content string)) (files []string) {
	for _, file := range statefile.Puts.List(s.Folder.State) { // an unlisted upload is reconciled like any change
		files = append(files, file.Path(s.Folder.State))
		var content, path string
		_ = file.Scan(s.Folder.State, func() {
			if folder.Allowed(path) == nil {
				found(path, content)
			}
		}, &content, &path)
	}
	return files
}

// EverUsed reports whether a script has ever written a file through this node. Such a write is confirmed when most
// voters have it, and the next conditional write relies on that. So a node must not become the only voter while it may
// lack one.
func (s *Server) EverUsed() bool {
	_, err := os.Stat(filepath.Dir(statefile.Puts.Path(s.Folder.State)))
	return !os.IsNotExist(err)
}
