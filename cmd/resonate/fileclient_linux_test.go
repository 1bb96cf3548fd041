package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"

	"resonate/internal/control"
	"resonate/internal/folder"
)

// A fileAnswer is a node's response to a PUT or GET of a file.
type fileAnswer struct {
	status  int
	etag    string // of the written or read version
	text    string
	Error   string
	Message string
	Current *control.FileVersion // the current version, after a failed condition
}

// errNotAsked means that the daemon could not be reached.
var errNotAsked = errors.New("nobody takes the call")

// file makes a call of a daemon's REST that is about a file, under a condition, such as If-Match and a hash. Any other
// error than errNotAsked leaves open what became of it.
func (d *daemon) file(ctx context.Context, method, path string, body io.Reader, condition ...string) (a fileAnswer, err error) {
	socket, err := folder.ControlSocket(d.dir)
	if err != nil {
		return a, fmt.Errorf("%w: %w", errNotAsked, err)
	}
	req, err := http.NewRequestWithContext(ctx, method, "http://localhost/files/"+path, body)
	if err != nil {
		return a, err
	}
	if len(condition) == 2 {
		req.Header.Set(condition[0], condition[1])
	}
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, "unix", socket)
		if err != nil {
			err = fmt.Errorf("%w: %w", errNotAsked, err)
		}
		return conn, err
	}}}
	resp, err := client.Do(req)
	if err != nil {
		return a, err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	a.status, a.etag, a.text = resp.StatusCode, strings.Trim(resp.Header.Get("ETag"), `"`), string(text)
	if err == nil && a.status >= http.StatusBadRequest {
		err = json.Unmarshal(text, &a)
	}
	return a, err
}
