// Package signin remembers which browsers may use the page.
//
// A sign-in outlasts the process that serves the page, but a token must not: while that process is down, another user
// can listen at its port, and an open page would send the token there. So a browser gets a key, which it stores where
// scripts can use it but not read it. Its token is the sign-in's ID, a dot, and in hex the HMAC-SHA256 under that key
// of a challenge, which each server draws when it starts. A sign-in is valid only at the address where it was made, so
// whoever has taken that address cannot pass on the challenge of a server at another.
package signin

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"resonate/internal/folder/statefile"
	"resonate/pkg/fs/private"
)

// lifetime is how long a browser stays signed in after it has opened a link.
const lifetime = 30 * 24 * time.Hour

const maxAgent = 256 // bytes

// A Browser is one sign-in.
type Browser struct {
	ID      string    `json:"id"`
	Agent   string    `json:"agent"`   // its User-Agent
	Address string    `json:"address"` // at which the server listens
	Since   time.Time `json:"since"`
	Until   time.Time `json:"until"`
}

type record struct {
	Browser
	Key string `json:"key"`
}

// A Grant is what a browser gets for a link.
type Grant struct {
	ID    string `json:"id"`
	Key   string `json:"key,omitempty"` // "" if it has the key already
	Token string `json:"token"`
}

// A Store has a file for each sign-in, which it reads at each use, so that any process can revoke one. It is safe for
// concurrent use.
type Store struct {
	dir, address, challenge string

	mu      sync.Mutex
	unsaved map[string]record // by ID. The page has to work on a full disk too
}

// New returns the store in the machine's directory, for a server at an address. If dir is "", sign-ins end with the
// process.
func New(dir, address string) *Store {
	return &Store{dir: dir, address: address, challenge: rand.Text(), unsaved: map[string]record{}}
}

// Challenge returns the text from which browsers derive their tokens. It is no secret.
func (s *Store) Challenge() string { return s.challenge }

func (s *Store) token(r record) string {
	mac := hmac.New(sha256.New, []byte(r.Key))
	mac.Write([]byte(s.challenge))
	return fmt.Sprintf("%s.%x", r.ID, mac.Sum(nil))
}

// Admit signs a browser in. If it has a valid token, its sign-in is renewed instead.
func (s *Store) Admit(token, agent string) (g Grant) {
	s.List() // removes the expired ones
	r, renewed := s.find(token)
	if !renewed {
		g.Key = rand.Text()
		r = record{Browser{ID: rand.Text(), Agent: agent[:min(len(agent), maxAgent)], Address: s.address}, g.Key}
	}
	r.Since, r.Until = time.Now(), time.Now().Add(lifetime)
	if !s.save(r) && !renewed {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.unsaved[r.ID] = r
	}
	g.ID, g.Token = r.ID, s.token(r)
	return g
}

// Valid reports whether a token is that of a signed-in browser.
func (s *Store) Valid(token string) bool {
	_, ok := s.find(token)
	return ok
}

func (s *Store) find(token string) (record, bool) {
	id, _, _ := strings.Cut(token, ".")
	r, ok := s.load(id)
	return r, ok && r.Address == s.address && time.Now().Before(r.Until) && hmac.Equal([]byte(token), []byte(s.token(r)))
}

// List returns the sign-ins at all addresses, the newest first. It removes those that have expired.
func (s *Store) List() []Browser {
	all := []Browser{}
	ids, _ := s.ids() // those that cannot be read admit nobody
	for _, id := range ids {
		if r, ok := s.load(id); ok && time.Now().Before(r.Until) {
			all = append(all, r.Browser)
		} else if ok {
			_ = s.Revoke(id) // it is invalid anyway
		}
	}
	slices.SortFunc(all, func(a, b Browser) int { return b.Since.Compare(a.Since) })
	return all
}

// Revoke signs a browser out. An unknown ID is no error.
func (s *Store) Revoke(id string) error {
	s.mu.Lock()
	delete(s.unsaved, id)
	s.mu.Unlock()
	if file, ok := s.file(id); ok {
		return file.Revoke(s.dir)
	}
	return nil
}

// RevokeAll signs all browsers out.
func (s *Store) RevokeAll() error {
	ids, err := s.ids()
	for _, id := range ids {
		err = errors.Join(err, s.Revoke(id))
	}
	return err
}

func (s *Store) ids() ([]string, error) {
	s.mu.Lock()
	ids := slices.Collect(maps.Keys(s.unsaved))
	s.mu.Unlock()
	if s.dir == "" {
		return ids, nil
	}
	files, err := os.ReadDir(filepath.Dir(statefile.Browsers.Path(s.dir)))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return ids, fmt.Errorf("list the signed-in browsers: %w", err)
	}
	for _, f := range files {
		ids = append(ids, f.Name())
	}
	slices.Sort(ids)
	return slices.Compact(ids), nil
}

var validID = regexp.MustCompile(`^[A-Z2-7]{26,}$`) // as rand.Text makes them

// file returns where a sign-in is stored. The ID may come from a request.
func (s *Store) file(id string) (_ *statefile.File, ok bool) {
	return statefile.Browsers.For(id), s.dir != "" && validID.MatchString(id)
}

func (s *Store) load(id string) (r record, ok bool) {
	s.mu.Lock()
	r, ok = s.unsaved[id]
	s.mu.Unlock()
	if file, named := s.file(id); named && !ok {
		ok = file.LoadJSON(s.dir, &r) == nil && r.Key != ""
	}
	return r, ok
}

func (s *Store) save(r record) (saved bool) {
	file, ok := s.file(r.ID)
	return ok && private.MkdirAll(filepath.Dir(file.Path(s.dir))) == nil && file.WriteJSON(s.dir, r) == nil
}
