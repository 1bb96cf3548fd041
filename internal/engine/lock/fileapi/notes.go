package fileapi

import (
	"crypto/rand"
	"os"
	"path/filepath"

	"resonate/internal/folder"
	"resonate/internal/folder/statefile"
)

// This file records the puts that are in progress, so that the next run can recognise a put whose script never got an
// answer. Otherwise its content could reappear as a conflict copy after a crash.

// note records on disk that changes are about to be put. The caller calls answered before the script gets its answer,
// which removes the record.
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
		if s.Loop.Context().Err() == nil { // else the end of this node has cut the request short
			_ = file.Remove(s.Folder.State)
		}
	}
}

// Unanswered calls found with the path and the content hash of each put that an earlier run did not answer. It returns
// the files that record them, which the caller removes when it has handled them.
func (s *Server) Unanswered(found func(path, content string)) (files []string) {
	for _, file := range statefile.Puts.List(s.Folder.State) { // without its note, a put is reconciled like any change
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

// EverUsed reports whether a script has ever put a file through this node. A put is confirmed when most voters have it,
// and the next conditional put relies on that. So a node must not become the only voter while it may lack one.
func (s *Server) EverUsed() bool {
	_, err := os.Stat(filepath.Dir(statefile.Puts.Path(s.Folder.State)))
	return !os.IsNotExist(err)
}
