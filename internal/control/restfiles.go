package control

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// Limits of the file calls. A transfer may take any time, as long as it makes progress.
const (
	restFileWait  = time.Minute // for the lock; longer than a session, so that a dead node's lock expires first
	stallTimeout  = 30 * time.Second
	headerToken   = "Resonate-Token"
	filesPath     = "/files/{path...}"
	methodsOfFile = "GET, HEAD, PUT"
)

// fileRoutes adds the file calls.
func fileRoutes(s *rest, mux *http.ServeMux) {
	mux.HandleFunc("PUT "+filesPath, s.putFile)
	mux.HandleFunc("GET "+filesPath, s.getFile)
	mux.HandleFunc("POST /files", s.putFiles(make(chan struct{}, maxFilesAtOnce)))
	mux.HandleFunc("/files", func(w http.ResponseWriter, r *http.Request) {
		s.fail(w, r, fmt.Errorf("%s /files: want /files/PATH, or POST for several: %w", r.Method, ErrBadArgument))
	})
	mux.HandleFunc(filesPath, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Allow", methodsOfFile)
		f, _ := restFailureOf(fmt.Errorf("%s of a file: want one of %s: %w", r.Method, methodsOfFile, ErrBadArgument))
		s.write(w, r, http.StatusMethodNotAllowed, f)
	})
}

// putFile responds with 201 for a new file, and 204 for a replaced one.
func (s *rest) putFile(w http.ResponseWriter, r *http.Request) {
	q, err := readPut(r)
	var v FileVersion
	created := false
	if err == nil {
		v, created, err = s.f.Put(r.Context(), q, &deadlineBody{http.MaxBytesReader(w, r.Body, MaxFile), http.NewResponseController(w)})
	}
	switch {
	case err != nil:
		s.fail(w, r, err)
	case created:
		v.header(w.Header())
		s.write(w, r, http.StatusCreated, v)
	default:
		v.header(w.Header())
		w.WriteHeader(http.StatusNoContent)
	}
}

// getFile responds with a file's content, or the requested range.
func (s *rest) getFile(w http.ResponseWriter, r *http.Request) {
	path := r.PathValue("path")
	err := checkFilePath(path)
	var f *OpenFile
	if err == nil {
		f, err = s.f.Open(r.Context(), path)
	}
	if err != nil {
		s.fail(w, r, err)
		return
	}
	defer f.Content.Close()
	f.header(w.Header())
	h := w.Header()
	h.Set("Content-Type", "application/octet-stream") // prevents content sniffing
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Cache-Control", "no-cache")
	var changed time.Time
	if f.MTime != nil {
		changed = *f.MTime
	}
	for _, name := range []string{"If-Match", "If-None-Match"} { // ServeContent reads only the first line of each
		if lines := r.Header.Values(name); len(lines) > 1 {
			r.Header.Set(name, strings.Join(lines, ", "))
		}
	}
	http.ServeContent(deadlineWriter{w, http.NewResponseController(w)}, r, "", changed, f.Content)
}

// header sets the response headers for a version.
func (v *FileVersion) header(h http.Header) {
	h.Set("ETag", strconv.Quote(v.Hash))
	if v.Token != nil {
		h.Set(headerToken, v.Token.String())
	}
}

// readPut parses a PUT, except for its body.
func readPut(r *http.Request) (q FilePut, err error) {
	q.Path = r.PathValue("path")
	if err := cmp.Or(checkFilePath(q.Path), readConditions(r.Header, &q)); err != nil {
		return q, err
	}
	if r.Header.Get("Content-Range") != "" {
		return q, fmt.Errorf("Content-Range: partial uploads are not supported: %w", ErrBadArgument)
	}
	if q.Wait, err = queryTime(r, "wait", restFileWait); err != nil {
		return q, err
	}
	if q.Wait < MinFileWait || q.Wait > restMaxWait {
		return q, fmt.Errorf("wait of %v: want %v to %v: %w", q.Wait, MinFileWait, restMaxWait, ErrBadArgument)
	}
	if r.ContentLength > MaxFile {
		return q, fmt.Errorf("content of %d bytes: %w", r.ContentLength, ErrTooLarge)
	}
	return q, nil
}

// checkFilePath checks the path of a file call. The node validates it further.
func checkFilePath(path string) error {
	if err := (Resource{Path: path}).Check(); err != nil {
		return fmt.Errorf("file %.200q: want a path relative to the folder, such as docs/a.txt: %w", path, ErrBadArgument)
	}
	return nil
}

// queryTime parses a duration in the same forms as in a body: 30, or 30s.
func queryTime(r *http.Request, name string, otherwise time.Duration) (time.Duration, error) {
	text := r.URL.Query().Get(name)
	if text == "" {
		return otherwise, nil
	}
	var t seconds
	if t.UnmarshalJSON([]byte(text)) == nil {
		return time.Duration(t), nil
	}
	quoted, _ := json.Marshal(text) // cannot fail for a string
	if err := t.UnmarshalJSON(quoted); err != nil {
		return 0, fmt.Errorf("read %s: %w: %w", name, err, ErrBadArgument)
	}
	return time.Duration(t), nil
}

// deadlineBody is a request body with a deadline for each read.
type deadlineBody struct {
	io.Reader
	rc *http.ResponseController
}

func (b *deadlineBody) Read(p []byte) (int, error) {
	_ = b.rc.SetReadDeadline(time.Now().Add(stallTimeout))
	n, err := b.Reader.Read(p)
	if err != nil {
		_ = b.rc.SetReadDeadline(time.Time{}) // the server's next read only detects a disconnect
	}
	switch _, over := errors.AsType[*http.MaxBytesError](err); {
	case over:
		err = ErrTooLarge
	case err != nil && err != io.EOF:
		err = fmt.Errorf("read the body: %w: %w", err, ErrBadArgument)
	}
	return n, err
}

// deadlineWriter is a response with a deadline for each write.
type deadlineWriter struct {
	http.ResponseWriter
	rc *http.ResponseController
}

func (w deadlineWriter) Write(p []byte) (int, error) {
	_ = w.rc.SetWriteDeadline(time.Now().Add(stallTimeout))
	return w.ResponseWriter.Write(p)
}
