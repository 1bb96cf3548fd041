// Package filemanager serves the extension of a file manager: it asks the user's daemons about the directories that are
// shown, chooses emblems and menus, and carries out what the user chooses. The extension itself is
// resonate.py, and install.go installs it.
//
// Both sides write one JSON object on each line. A path is a file:// URI, and a name is percent-encoded, because both
// are bytes. The extension writes requests:
//
//	{"action": "watch", "uris": ["file:///home/ann/shared"]}
//
// "watch" and "forget" take directories. "refresh" says that a file may have changed. Any other action is that of a
// menu entry, with the selected files. No request is answered. Instead, updates say what has changed in the watched
// directories:
//
//	{"directory": "file:///home/ann/shared", "names": ["a%20b.txt"], "emblem": "emblem-resonate-synced",
//	 "menu": [{"action": "lock", "label": "Lock for 8 Hours", "several": true}]}
//
// The name "" is the directory itself. A user's copy of the extension may be older than the program, so the messages
// must stay compatible.
//
// folder.go follows one daemon, and menu.go has the menu and its actions.
package filemanager

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"resonate/internal/ui/locate"
	"resonate/pkg/timers"
)

const (
	// searchInterval is the time between two searches for daemons that have started.
	searchInterval = 4 * time.Second
	// maxRequest is the length of a request in bytes: enough for a selection of 100,000 files.
	maxRequest = 32 << 20
)

// Options connect Serve to the user's daemons and desktop.
type Options struct {
	Sockets func() []string // of the user's daemons, whether these still run or not
	User    string          // the owner of new locks
	// OpenPage shows a place of the web page in the browser.
	OpenPage func(ctx context.Context, place string) error
	// Notify shows a message. Both parts are plain text.
	Notify func(ctx context.Context, title, text string)
}

type request struct {
	Action string   `json:"action"`
	URIs   []string `json:"uris"`
}

type update struct {
	Directory string   `json:"directory"`
	Names     []string `json:"names"`
	Emblem    string   `json:"emblem"` // the name of an icon; "": none
	Menu      []entry  `json:"menu"`
}

// A directory is one that the extension watches. It is a new one each time that the extension asks for it.
type directory struct {
	uri  string
	path string // without symlinks
}

type server struct {
	Options

	writing sync.Mutex
	out     *json.Encoder

	mu      sync.Mutex
	watched map[string]*directory // by URI
	folders map[string]*folder    // by socket
}

// Serve handles the requests of in until that ends, or ctx does. It then waits for the actions under way.
func Serve(ctx context.Context, in io.Reader, out io.Writer, o Options) error {
	s := &server{Options: o, out: json.NewEncoder(out), watched: make(map[string]*directory), folders: make(map[string]*folder)}
	var running sync.WaitGroup
	defer running.Wait()
	following, stop := context.WithCancel(ctx)
	defer stop()
	running.Go(func() { s.search(following) })

	lines := bufio.NewScanner(in)
	for lines.Buffer(nil, maxRequest); lines.Scan(); {
		var r request
		if err := json.Unmarshal(lines.Bytes(), &r); err != nil {
			return fmt.Errorf("read a request of the file manager: %w", err)
		}
		switch r.Action {
		case "watch", "forget":
			s.watch(r.URIs, r.Action == "watch")
		case "refresh":
			s.refresh()
		default:
			running.Go(func() { s.act(ctx, r) })
		}
	}
	if err := lines.Err(); err != nil && ctx.Err() == nil {
		return fmt.Errorf("read a request of the file manager: %w", err)
	}
	return nil
}

// search follows each daemon that runs, until ctx ends.
func (s *server) search(ctx context.Context) {
	var following sync.WaitGroup
	defer following.Wait()
	for ctx.Err() == nil {
		for _, socket := range s.Sockets() {
			if f := s.addFolder(socket); f != nil {
				following.Go(func() {
					f.follow(ctx, socket)
					s.mu.Lock()
					defer s.mu.Unlock()
					delete(s.folders, socket)
				})
			}
		}
		select {
		case <-time.After(timers.UntilTick(searchInterval)):
		case <-ctx.Done():
		}
	}
}

// addFolder returns nil if the socket has its folder already.
func (s *server) addFolder(socket string) *folder {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.folders[socket] != nil {
		return nil
	}
	s.folders[socket] = newFolder(s.directories, s.send)
	return s.folders[socket]
}

func (s *server) allFolders() []*folder {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Values(s.folders))
}

func (s *server) directories() []*directory {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Values(s.watched))
}

// watch starts or stops watching directories.
func (s *server) watch(uris []string, start bool) {
	for _, uri := range uris {
		var d *directory
		if path, ok := pathOf(uri + "/"); ok && start {
			d = &directory{uri, locate.RealPath(path)}
		}
		s.mu.Lock()
		if delete(s.watched, uri); d != nil {
			s.watched[uri] = d
		}
		s.mu.Unlock()
	}
	for _, f := range s.allFolders() {
		f.opened.raise()
	}
}

func (s *server) refresh() {
	for _, f := range s.allFolders() {
		f.changed.raise()
	}
}

func (s *server) send(u update) {
	s.writing.Lock()
	defer s.writing.Unlock()
	_ = s.out.Encode(u) // if the file manager has gone, its requests end too
}

// pathOf returns the path of a file:// URI.
func pathOf(uri string) (string, bool) {
	encoded, ok := strings.CutPrefix(uri, "file://")
	path, err := url.PathUnescape(encoded)
	return path, ok && err == nil && strings.HasPrefix(path, "/")
}
