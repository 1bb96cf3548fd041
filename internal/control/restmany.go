package control

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
)

// maxFilesAtOnce limits the concurrent requests for several files, each of which is held in memory.
const maxFilesAtOnce = 16

// filesBody is the body of POST /files.
type filesBody struct {
	Files fileBodies `json:"files"`
	Wait  *seconds   `json:"wait"`
}

// fileBodies is a list whose decoding stops at the limit. A body of a few MiB can hold millions of empty elements,
// which would take far more memory.
type fileBodies []fileBody

func (l *fileBodies) UnmarshalJSON(data []byte) error {
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields() // decodeBody's setting does not apply here
	if begin, err := d.Token(); err != nil || begin != json.Delim('[') {
		return errors.New("files: want a list")
	}
	*l = nil
	for len(*l) <= MaxChanges && d.More() {
		var b fileBody
		if err := d.Decode(&b); err != nil {
			return err
		}
		*l = append(*l, b)
	}
	return nil
}

// fileBody is one change. Its conditions work like the headers of a PUT.
type fileBody struct {
	Path    string  `json:"path"`
	Match   *string `json:"if_match"`
	None    *string `json:"if_none_match"`
	Content *string `json:"content"`
	Base64  *[]byte `json:"content_base64"`
	Delete  bool    `json:"delete"`
}

// change converts it to a FileChange.
func (b fileBody) change() (c FileChange, err error) {
	c.Path, c.Delete = b.Path, b.Delete
	said := 0
	for _, is := range []bool{b.Content != nil, b.Base64 != nil, b.Delete} {
		if is {
			said++
		}
	}
	switch {
	case said != 1:
		return c, fmt.Errorf("file %.200q: want one of content, content_base64 and delete: %w", b.Path, ErrBadArgument)
	case b.Content != nil:
		c.Content = []byte(*b.Content)
	case b.Base64 != nil:
		c.Content = *b.Base64
	}
	if err := checkFilePath(b.Path); err != nil {
		return c, err
	}
	h := http.Header{}
	if b.Match != nil {
		h.Set("If-Match", *b.Match)
	}
	if b.None != nil {
		h.Set("If-None-Match", *b.None)
	}
	if err := readConditions(h, &c.FilePut); err != nil {
		return c, fmt.Errorf("file %.200q: %w", b.Path, err)
	}
	return c, nil
}

// changes returns the body's changes, and how long to wait for their locks.
func (b filesBody) changes() (list []FileChange, wait time.Duration, err error) {
	wait = b.Wait.or(restFileWait)
	switch {
	case len(b.Files) == 0:
		return nil, 0, fmt.Errorf("no files: %w", ErrBadArgument)
	case len(b.Files) > MaxChanges:
		return nil, 0, fmt.Errorf("too many files: %w", errTooMany)
	case wait < MinFileWait || wait > restMaxWait:
		return nil, 0, fmt.Errorf("wait of %v: want %v to %v: %w", wait, MinFileWait, restMaxWait, ErrBadArgument)
	}
	var paths []string // with trailing slashes, so that a path sorts directly before those below it
	for _, f := range b.Files {
		c, err := f.change()
		if err != nil {
			return nil, 0, err
		}
		list, paths = append(list, c), append(paths, c.Path+"/")
	}
	slices.Sort(paths)
	for i := 1; i < len(paths); i++ {
		if strings.HasPrefix(paths[i], paths[i-1]) {
			return nil, 0, fmt.Errorf("%.200q is listed twice, or is inside %.200q: %w", strings.TrimSuffix(paths[i], "/"), strings.TrimSuffix(paths[i-1], "/"), ErrBadArgument)
		}
	}
	return list, wait, nil
}

// restFile is one of several files that a script has changed.
type restFile struct {
	Path string `json:"path"`
	FileVersion
}

// putFiles changes several files, or none. turns limits the requests that are in memory.
func (s *rest) putFiles(turns chan struct{}) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		files, err := s.putInTurn(w, r, turns)
		if err != nil {
			f, status := restFailureOf(err)
			if changed := (*ChangedError)(nil); errors.As(err, &changed) {
				f.Path = changed.Path
			}
			s.write(w, r, status, f)
			return
		}
		s.write(w, r, http.StatusOK, map[string][]restFile{"files": files})
	}
}

func (s *rest) putInTurn(w http.ResponseWriter, r *http.Request, turns chan struct{}) ([]restFile, error) {
	select {
	case turns <- struct{}{}:
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
	read := sync.OnceFunc(func() { <-turns })
	defer read()
	list, wait, err := readFiles(w, r)
	if err != nil {
		return nil, err
	}
	versions, err := s.f.PutAll(r.Context(), list, wait, read)
	if err != nil {
		return nil, err
	}
	files := make([]restFile, len(versions))
	for i, v := range versions {
		files[i] = restFile{list[i].Path, v}
	}
	return files, nil
}

// readFiles parses the body of POST /files.
func readFiles(w http.ResponseWriter, r *http.Request) (list []FileChange, wait time.Duration, err error) {
	if r.ContentLength > MaxTogether {
		return nil, 0, fmt.Errorf("%d bytes: %w", r.ContentLength, errTooMany)
	}
	body, err := io.ReadAll(&deadlineBody{http.MaxBytesReader(w, r.Body, MaxTogether), http.NewResponseController(w)})
	if errors.Is(err, ErrTooLarge) {
		err = errTooMany
	}
	if err != nil {
		return nil, 0, err
	}
	var b filesBody
	if err := decodeBody(body, &b); err != nil {
		return nil, 0, err
	}
	return b.changes()
}
