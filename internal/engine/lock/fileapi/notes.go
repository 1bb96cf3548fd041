package fileapi

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"resonate/internal/folder"
)

// notesDir, in the state directory, has a file for each running request, with a line HASH PATH for each content.
const notesDir, noteFormat = "puts", "%s %q\n"

// note records that scripts are about to put contents. The function that it returns is called before they get
// their answer.
func (s *Server) note(changes ...*Change) (answered func()) {
	var text []byte
	for _, c := range changes {
		if c.File != nil {
			text = fmt.Appendf(text, noteFormat, c.File.Blocks.Root(), c.Path)
		}
	}
	name := filepath.Join(s.Folder.State, notesDir, rand.Text())
	if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, text, 0o600)); err != nil {
		s.Log.Debug("cannot log an upload: after a crash it may reappear as a conflict copy", "cause", err)
	}
	return func() {
		if s.Loop.Context().Err() == nil { // else the end of this node has cut the request short
			_ = os.Remove(name)
		}
	}
}

// Unanswered calls found for each content that an earlier run was putting when it ended. content is a hash. It returns
// the files that record them, which the caller removes when it has dealt with them.
func (s *Server) Unanswered(found func(path, content string)) (files []string) {
	dir := filepath.Join(s.Folder.State, notesDir)
	notes, _ := os.ReadDir(dir) // without its note, a put is reconciled like any change
	for _, n := range notes {
		name := filepath.Join(dir, n.Name())
		files = append(files, name)
		var content, path string
		_ = folder.ReadPathList(name, noteFormat, func() {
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
	_, err := os.Stat(filepath.Join(s.Folder.State, notesDir))
	return !os.IsNotExist(err)
}
