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

	"resonate/pkg/fs/durable"
	"resonate/pkg/fs/private"
)

// Rights are the parts of the API that a client may use.
type Rights uint8

// The rights.
const (
	RightLocks Rights = 1 << iota
	RightFiles
	RightBoth = RightLocks | RightFiles
)

var rightNames = map[Rights]string{RightLocks: "locks", RightFiles: "files", RightBoth: "both"}

func (r Rights) String() string { return rightNames[r] }

// MarshalText implements encoding.TextMarshaler.
func (r Rights) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (r *Rights) UnmarshalText(text []byte) error {
	for rights, name := range rightNames {
		if name == string(text) {
			*r = rights
			return nil
		}
	}
	return errors.New("want locks, files or both")
}

// rightsFor maps the start of a call's path to the rights that it needs. Other calls need all rights.
var rightsFor = map[string]Rights{
	"lock": RightLocks, "unlock": RightLocks, "renew": RightLocks, "locks": RightLocks, "files": RightFiles, "status": 0, "health": 0, "metrics": 0,
}

// A ClientAccess describes the rights of one client, a script on any machine.
type ClientAccess struct {
	Name   string    `json:"name"`
	Rights Rights    `json:"rights"`
	Made   time.Time `json:"made"`
}

// Clients is the directory of the clients that have their own tokens, with one file for each. It is read at each call,
// so several nodes can share it, and a revocation applies immediately.
type Clients string

var clientName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9_-]{0,63}$`)

// path returns the file of a client.
func (c Clients) path(name string) (string, error) {
	if !clientName.MatchString(name) {
		return "", fmt.Errorf("client %.80q: want a name of letters, digits, _ and -, 64 at most: %w", name, ErrBadArgument)
	}
	return filepath.Join(string(c), name), nil
}

// Add creates a client, and returns its token. Only a hash of the token is stored.
func (c Clients) Add(name string, rights Rights) (token string, err error) {
	path, err := c.path(name)
	if err != nil {
		return "", err
	}
	if err := private.MkdirAll(string(c)); err != nil {
		return "", fmt.Errorf("create the clients directory: %w", err)
	}
	f, err := private.Create(path)
	if err != nil {
		return "", fmt.Errorf("add client %s: %w", name, err)
	}
	token = name + "." + rand.Text()
	_, err = fmt.Fprintln(f, rights, HashSecret(token))
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		os.Remove(path)
		return "", fmt.Errorf("add client %s: %w", name, err)
	}
	return token, nil
}

// Revoke invalidates a client's token. It returns ErrNotFound if there is no such client.
func (c Clients) Revoke(name string) error {
	path, err := c.path(name)
	if err != nil {
		return err
	}
	err = durable.Remove(path)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("client %s: %w", name, ErrNotFound)
	}
	return err
}

// List returns the clients, sorted by name.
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

// read returns a client's rights and the hash of its token.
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
	exposed := private.Ensure(path, st.Mode(), private.NoWrite) != nil
	rights, hash, _ := strings.Cut(strings.TrimSpace(string(text)), " ")
	if exposed || a.Rights.UnmarshalText([]byte(rights)) != nil || len(hash) != hex.EncodedLen(sha256.Size) {
		return a, "", fmt.Errorf("read client %s: %s is damaged, or other users can write it: revoke the client, and add it again", name, path)
	}
	a.Name, a.Made = name, st.ModTime()
	return a, hash, nil
}

// accessKey is the context key for the name of the client that made a request.
type accessKey struct{}

// ownedLocks makes the client the owner of a lock, unless the request names an owner.
type ownedLocks struct{ Locker }

func (l ownedLocks) Lock(ctx context.Context, q LockRequest) (Lock, error) {
	if name, ok := ctx.Value(accessKey{}).(string); ok && q.Owner == "" {
		q.Owner = name
	}
	return l.Locker.Lock(ctx, q)
}

// admit checks a client's token and rights, and returns the request with the client's name in its context.
func (c Clients) admit(r *http.Request, token string) (*http.Request, error) {
	name, _, _ := strings.Cut(token, ".")
	a, hash, err := c.read(name)
	if err != nil || !MatchesSecret(hash, token) {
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

// HashSecret returns what is stored of a generated secret. That is too long to be guessed, so one round is enough.
func HashSecret(secret string) string {
	sum := sha256.Sum256([]byte(secret))
	return hex.EncodeToString(sum[:])
}

// MatchesSecret reports whether hash is that of a secret. It takes the same time either way.
func MatchesSecret(hash, secret string) bool {
	return subtle.ConstantTimeCompare([]byte(hash), []byte(HashSecret(secret))) == 1
}
