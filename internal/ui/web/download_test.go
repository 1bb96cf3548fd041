package web

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"resonate/internal/control"
)

// ReadVersion sends the version's path as its content. That of "broken" ends in a failure.
func (d *fakeDaemon) ReadVersion(_ context.Context, v control.Version, w io.Writer) error {
	if v.Path == "gone" {
		return control.ErrNotFound
	}
	if _, err := io.WriteString(w, v.Path); err != nil || v.Path != "broken" {
		return err
	}
	_, _ = w.Write(make([]byte, 1<<16)) // more than the buffers hold
	return errors.New("the disk has failed")
}

func TestDownload(t *testing.T) {
	s, _, token := open(t)
	page := httptest.NewServer(s.handler())
	defer page.Close()
	send := func(method, path, token string) (*http.Response, []byte, error) {
		r, _ := http.NewRequest(method, page.URL+path, nil)
		r.Header.Set("Authorization", "Bearer "+token)
		resp, err := page.Client().Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		return resp, body, err
	}
	offer := func(path, token string) string {
		_, body, _ := send("POST", "/folder/node/download?at=2020-01-01T00:00:00Z&path="+path, token)
		var offered struct{ URL string }
		_ = json.Unmarshal(body, &offered)
		return offered.URL
	}
	if url := offer("a", "wrong") + offer("gone", token); url != "" {
		t.Errorf("without the token, or without a file, there is a download at %s", url)
	}
	url := offer("dir/a.html", token)
	resp, body, err := send("GET", url, "")
	got := [3]string{string(body), resp.Header.Get("Content-Type"), resp.Header.Get("Content-Disposition")}
	if want := [3]string{"dir/a.html", "application/octet-stream", "attachment; filename=a.html"}; got != want || err != nil {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
	if resp, _, _ := send("GET", url, ""); resp.StatusCode != http.StatusForbidden {
		t.Errorf("the second use: status %d, want 403", resp.StatusCode)
	}
	if _, body, err := send("GET", offer("broken", token), ""); err == nil {
		t.Errorf("a part of %d bytes looks complete", len(body))
	}
}

func TestAttachmentNames(t *testing.T) {
	for path, want := range map[string]string{
		`a "b".txt`:             `attachment; filename="a \"b\".txt"`,
		"x\r\nSet-Cookie: a":    `attachment; filename="x__Set-Cookie: a"`,
		"d/Bücher":              `attachment; filename*=utf-8''B%C3%BCcher`,
		"a\u202etxt.exe\xff\\b": `attachment; filename=a_txt.exe__b`,
	} {
		if got := attachment(path); got != want {
			t.Errorf("%q: got %s, want %s", path, got, want)
		}
	}
}
