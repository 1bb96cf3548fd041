package control

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

// Rights are what a client may use.
type Rights uint8

// The rights.
const (
	RightLocks Rights = 1 << iota
	RightFiles
	RightBoth = RightLocks | RightFiles
)

var rightNames = map[Rights]string{RightLocks: "locks", RightFiles: "files", RightBoth: "both"}

func (r Rights) String() string { return rightNames[r] }

// MarshalText writes what String does.
func (r Rights) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// UnmarshalText reads what MarshalText wrote.
func (r *Rights) UnmarshalText(text []byte) error {
	for rights, name := range rightNames {
		if name == string(text) {
			*r = rights
			return nil
		}
	}
	return errors.New("want locks, files or both")
}

// rightsFor says what each call needs, by how its path begins. What is not listed needs all.
var rightsFor = map[string]Rights{
	"lock": RightLocks, "unlock": RightLocks, "renew": RightLocks, "locks": RightLocks, "files": RightFiles, "status": 0, "health": 0, "metrics": 0,
}

// A ClientAccess is what one client, a script on any machine, may do here.
type ClientAccess struct {
	Name   string    `json:"name"`
	Rights Rights    `json:"rights"`
	Made   time.Time `json:"made"`
}

// Clients is the folder of those who may call with a token of their own: a file each, called by the name. It is read at
// each call, so that several nodes may share it, and who is removed is out at once.
type Clients string

var clientName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9_-]{0,63}$`)

// path returns the file of a client.
func (c Clients) path(name string) (string, error) {
	if !clientName.MatchString(name) {
		return "", fmt.Errorf("client %.80q: want a name of letters, digits, _ and -, 64 at most: %w", name, ErrBadArgument)
	}
	return filepath.Join(string(c), name), nil
}

// Add lets a client in, and returns its token, which is kept nowhere: the file has a hash of it.
func (c Clients) Add(name string, rights Rights) (token string, err error) {
	path, err := c.path(name)
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(string(c), 0o700); err != nil {
		return "", fmt.Errorf("create the clients directory: %w", err)
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, tokenMode)
	if err != nil {
		return "", fmt.Errorf("add client %s: %w", name, err)
	}
	token = name + "." + rand.Text()
	_, err = fmt.Fprintln(f, rights, hashOfToken(token))
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		os.Remove(path)
		return "", fmt.Errorf("add client %s: %w", name, err)
	}
	return token, nil
}

// Revoke has a client's token serve no more. ErrNotFound: there is none of that name.
func (c Clients) Revoke(name string) error {
	path, err := c.path(name)
	if err != nil {
		return err
	}
	err = os.Remove(path)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("client %s: %w", name, ErrNotFound)
	}
	return err
}

// List returns the clients by name.
func (c Clients) List() ([]ClientAccess, error) {
	entries, err := os.ReadDir(string(c))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("list the clients: %w", err)
	}
	out := []ClientAccess{}
	for _, e := range entries {
		a, _, err := c.read(e.Name())
		if err != nil {
			return nil, err
		}
		out = append(out, a)
	}
	return out, nil
}

// read returns what a client may do, and the hash of its token.
func (c Clients) read(name string) (a ClientAccess, hash string, err error) {
	path, err := c.path(name)
	if err != nil {
		return a, "", err
	}
	st, err := os.Stat(path)
	if err != nil {
		return a, "", fmt.Errorf("read client %s: %w", name, err)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return a, "", fmt.Errorf("read client %s: %w", name, err)
	}
	rights, hash, _ := strings.Cut(strings.TrimSpace(string(text)), " ")
	if st.Mode().Perm()&0o022 != 0 || a.Rights.UnmarshalText([]byte(rights)) != nil || len(hash) != hex.EncodedLen(sha256.Size) {
		return a, "", fmt.Errorf("read client %s: %s is damaged, or other users can write it: revoke the client, and add it again", name, path)
	}
	a.Name, a.Made = name, st.ModTime()
	return a, hash, nil
}

// accessKey is where the name of the client is kept whose token a request has.
type accessKey struct{}

// ownedLocks notes of a lock which client has it, unless that says itself who has.
type ownedLocks struct{ Locker }

func (l ownedLocks) Lock(ctx context.Context, q LockRequest) (Lock, error) {
	if name, ok := ctx.Value(accessKey{}).(string); ok && q.Owner == "" {
		q.Owner = name
	}
	return l.Locker.Lock(ctx, q)
}

// admit returns the request, which knows from then on whose it is, or tells why one with a client's token is refused.
func (c Clients) admit(r *http.Request, token string) (*http.Request, error) {
	name, _, _ := strings.Cut(token, ".")
	a, hash, err := c.read(name)
	if err != nil || subtle.ConstantTimeCompare([]byte(hash), []byte(hashOfToken(token))) != 1 {
		return nil, errNoToken
	}
	first, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	need, known := rightsFor[first]
	if !known {
		need = RightBoth
	}
	if a.Rights&need != need {
		return nil, fmt.Errorf("client %s may only use %s: %w", name, a.Rights, errForeign)
	}
	return r.WithContext(context.WithValue(r.Context(), accessKey{}, name)), nil
}

func hashOfToken(token string) string {
	sum := sha256.Sum256([]byte(token))
	return hex.EncodeToString(sum[:])
}
