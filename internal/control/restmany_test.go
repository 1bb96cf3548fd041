package control_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"resonate/internal/control"
)

func (m *memory) PutAll(ctx context.Context, changes []control.FileChange, _ time.Duration, _ func()) (out []control.FileVersion, err error) {
	for _, c := range changes {
		var now *control.FileVersion
		if f, there := m.files[c.Path]; there {
			now = &f.FileVersion
		}
		if !c.Wants(now) {
			return nil, &control.ChangedError{Path: c.Path, Current: now}
		}
	}
	for _, c := range changes {
		v := control.FileVersion{Kind: "deleted"}
		if c.Delete {
			delete(m.files, c.Path)
		} else if v, _, err = m.Put(ctx, c.FilePut, bytes.NewReader(c.Content)); err != nil {
			return nil, err
		}
		out = append(out, v)
	}
	return out, nil
}

// TestSeveralFiles changes several files in one request. The response names a failed condition.
func TestSeveralFiles(t *testing.T) {
	m := &memory{files: map[string]memoryFile{}}
	h := control.RESTHandler(folder{}, &reported{}, m, quiet())
	w := asks(t, h, "POST", "/files", `{"files":[{"path":"a","if_none_match":"*","content":"ä"},{"path":"b/c","content_base64":"AP8="},{"path":"d","delete":true}]}`, 200)
	var got struct {
		Files []struct{ Path, Kind, Hash string }
	}
	if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil || len(got.Files) != 3 || got.Files[1].Path != "b/c" || got.Files[2].Kind != "deleted" {
		t.Fatalf("got %s, %v", w.Body, err)
	}
	if a, b := string(m.files["a"].content), string(m.files["b/c"].content); a != "ä" || b != "\x00\xff" {
		t.Errorf("got %q and %q", a, b)
	}
	body := fmt.Sprintf(`{"files":[{"path":"a","if_match":"%s","content":"2"},{"path":"b/c","if_none_match":"*","delete":true}]}`, got.Files[0].Hash)
	var f struct{ Error, Path string }
	if w = asks(t, h, "POST", "/files", body, 412); json.Unmarshal(w.Body.Bytes(), &f) != nil || f.Error != "VERSION_MISMATCH" || f.Path != "b/c" {
		t.Errorf("got %s", w.Body)
	}
	if string(m.files["a"].content) != "ä" {
		t.Error("one was changed anyway")
	}
}

// slowFiles are files of which each change of several waits.
type slowFiles struct {
	control.Files
	wait func(read func())
}

func (f slowFiles) PutAll(_ context.Context, changes []control.FileChange, _ time.Duration, read func()) ([]control.FileVersion, error) {
	f.wait(read)
	return make([]control.FileVersion, len(changes)), nil
}

// TestRequestsInMemory has more requests for several files come than may be in memory: the last is read once the
// contents of another one are on the disk, though that waits for its locks.
func TestRequestsInMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var begun, inMemory atomic.Int32
		onDisk, locked := make(chan struct{}), make(chan struct{})
		h := control.RESTHandler(folder{}, &reported{}, slowFiles{wait: func(read func()) {
			begun.Add(1)
			inMemory.Add(1)
			<-onDisk
			inMemory.Add(-1)
			read()
			<-locked
		}}, quiet())
		const most = 16
		for range most + 1 {
			r := httptest.NewRequest("POST", "/files", strings.NewReader(`{"files":[{"path":"a","delete":true}]}`))
			go h.ServeHTTP(httptest.NewRecorder(), r)
		}
		want := func(all int32) {
			t.Helper()
			synctest.Wait()
			if a, n := begun.Load(), inMemory.Load(); a != all || n != most {
				t.Errorf("%d have begun, and %d are in memory; want %d and %d", a, n, all, most)
			}
		}
		want(most)
		onDisk <- struct{}{}
		want(most + 1)
		close(onDisk)
		close(locked)
	})
}

func TestSeveralFilesRefuses(t *testing.T) {
	h := control.RESTHandler(folder{}, &reported{}, &memory{files: map[string]memoryFile{}}, quiet())
	for body, status := range map[string]int{
		``: 400, `{}`: 400, `{"files":[]}`: 400, `{"files":[{"path":"a"}]}`: 400, `{"files":[{"path":"a","content":"1","delete":true}]}`: 400,
		`{"files":[{"path":"../a","content":"1"}]}`:                                                                     400,
		`{"files":[{"path":"a","contents":"1"}]}`:                                                                       400,
		`{"files":[{"path":"a","if_match":"","content":"1"}]}`:                                                          400,
		`{"files":[{"path":"a","content":"1"},{"path":"a","delete":true}]}`:                                             400,
		`{"files":[{"path":"a/b","content":"1"},{"path":"a.b","content":""},{"path":"a","content":"1"}]}`:               400,
		`{"files":[{"path":"a","content":"1"}],"wait":"1h"}`:                                                            400,
		`{"files":[` + strings.Repeat(`{"path":"a","content":""},`, control.MaxChanges) + `{"path":"a","content":""}]}`: 413,
		`{"files":[{"path":"a","content":"` + strings.Repeat("x", control.MaxTogether) + `"}]}`:                         413,
	} {
		asks(t, h, "POST", "/files", body, status)
	}
}
