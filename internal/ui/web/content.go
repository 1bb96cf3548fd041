package web

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"resonate/internal/control"
	"resonate/pkg/fs/atime"
	"resonate/pkg/fs/safefs"
	"resonate/pkg/text/textmerge"
)

// A source is a file of a folder: a version from a history, or the current file if its Time is zero.
type source control.Version

// sourceOf returns the file "path" of a request, or its version that "at" and "peer" name.
func sourceOf(r *http.Request) (s source, err error) {
	s.Path, s.Peer = r.FormValue("path"), r.FormValue("peer")
	if at := r.FormValue("at"); at != "" {
		s.Time, err = time.Parse(time.RFC3339Nano, at)
	}
	return s, err
}

// copyTo writes the content to w.
func (s source) copyTo(ctx context.Context, client *control.Client, w io.Writer) error {
	if !s.Time.IsZero() {
		return control.ReadVersion(ctx, client, control.Version(s), w)
	}
	f, err := openCurrent(ctx, client, s.Path)
	if errors.Is(err, control.ErrNotFound) { // a version in a conflict may not be synced yet
		if _, other := control.GetConflict(ctx, client, s.Path); other == nil {
			return control.ConflictText(ctx, client, s.Path, w)
		}
	}
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = io.Copy(w, f)
	return err
}

func openCurrent(ctx context.Context, client *control.Client, path string) (io.ReadCloser, error) {
	// The page reads only synced files, and so none of resonate's own.
	if _, err := client.Tree(ctx, control.TreeQuery{Path: path, Limit: 1}); err != nil {
		return nil, err
	}
	st, err := client.Status(ctx)
	if err != nil {
		return nil, err
	}
	root, err := safefs.Open(st.Folder.Path)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	f, err := root.OpenFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return fetch(ctx, client, path)
	}
	if err == nil {
		atime.ReadForUser(f)
	}
	return f, err
}

// fetch has the daemon get a file that is not on this disk from a peer.
func fetch(ctx context.Context, client *control.Client, path string) (io.ReadCloser, error) {
	at := url.URL{Scheme: "http", Host: "resonate", Path: "/files/" + path}
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, at.String(), nil)
	if err != nil {
		return nil, err
	}
	resp, err := client.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode == http.StatusOK {
		return resp.Body, nil
	}
	defer resp.Body.Close()
	var failure struct{ Message string }
	_ = json.NewDecoder(resp.Body).Decode(&failure) // else the status says why
	return nil, fmt.Errorf("%s is not stored on this machine, and cannot be fetched: %s", path, cmp.Or(failure.Message, resp.Status))
}

// A headWriter keeps the first bytes that it gets, and then fails.
type headWriter struct {
	data []byte
	most int
	cut  bool
}

func (h *headWriter) Write(p []byte) (int, error) {
	n := min(len(p), h.most-len(h.data))
	if h.data = append(h.data, p[:n]...); n < len(p) {
		h.cut = true
		return n, bytes.ErrTooLarge
	}
	return n, nil
}

// head returns the first bytes of the content, and whether it has more.
func (s source) head(ctx context.Context, client *control.Client, most int) (data []byte, cut bool, err error) {
	h := headWriter{most: most}
	if err = s.copyTo(ctx, client, &h); h.cut {
		err = nil
	}
	return h.data, h.cut, err
}

// whole returns the content, unless it is too large to hold in memory.
func (s source) whole(ctx context.Context, client *control.Client) ([]byte, error) {
	data, cut, err := s.head(ctx, client, control.MaxVersionRead)
	if cut {
		return nil, fmt.Errorf("%s is larger than %d MiB: download it instead", s.Path, control.MaxVersionRead>>20)
	}
	return data, err
}

// content returns the bytes of a source: all, or as many as "first" says.
func content(r *http.Request, client *control.Client) (any, error) {
	s, err := sourceOf(r)
	if err != nil {
		return nil, err
	}
	if first, _ := strconv.Atoi(r.FormValue("first")); first > 0 {
		data, _, err := s.head(r.Context(), client, min(first, control.MaxVersionRead))
		return data, err
	}
	return s.whole(r.Context(), client)
}

// diff returns the unified diff that restoring a version would apply to the current file.
func diff(r *http.Request, client *control.Client) (any, error) {
	version, err := sourceOf(r)
	if err != nil {
		return nil, err
	}
	now, errNow := source{Path: version.Path}.whole(r.Context(), client)
	if errors.Is(errNow, control.ErrNotFound) { // deleted: every line would be added
		errNow = nil
	}
	then, errThen := version.whole(r.Context(), client)
	if err := cmp.Or(errNow, errThen); err != nil {
		return nil, err
	}
	text, err := textmerge.Unified("current", now, "restored", then)
	if errors.Is(err, textmerge.ErrBinary) {
		err = errors.New("only text files can be compared")
	}
	return text, err
}
