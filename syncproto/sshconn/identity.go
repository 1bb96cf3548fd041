package sshconn

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/crypto/ssh"

	"resonate/pkg/fs/durable"
	"resonate/pkg/fs/flock"
	"resonate/pkg/fs/private"
	"resonate/pkg/text/quote"
)

// PublicKey is an SSH public key. The alias saves other packages from importing the SSH library.
type PublicKey = ssh.PublicKey

// NodeID names a node: the SHA-256 of its public key in SSH's wire form
// (RFC 4253 section 6.6), that is, the fingerprint that `ssh-keygen -lf` prints.
type NodeID [sha256.Size]byte

func idOf(key ssh.PublicKey) NodeID { return sha256.Sum256(key.Marshal()) }

// String returns the fingerprint as OpenSSH writes it: "SHA256:" and unpadded base64.
func (id NodeID) String() string {
	return "SHA256:" + base64.RawStdEncoding.EncodeToString(id[:])
}

// Short returns 7 characters of lower-case base32, for file names and for distinguishing a handful of nodes. It is too
// short to identify a node securely.
func (id NodeID) Short() string {
	return strings.ToLower(base32.StdEncoding.EncodeToString(id[:5]))[:7]
}

// MarshalText returns the same text as String, for JSON and structured logs.
func (id NodeID) MarshalText() ([]byte, error) { return []byte(id.String()), nil }

// compare orders node IDs; the smaller of two decides which of their
// connections is kept.
func (id NodeID) compare(other NodeID) int { return bytes.Compare(id[:], other[:]) }

// Identity is a node's Ed25519 key: its host key where it listens, and its
// client key where it dials. It is immutable.
type Identity struct {
	private ed25519.PrivateKey
	signer  ssh.Signer
	id      NodeID
}

const (
	keyComment     = "resonate"
	maxKeyFileSize = 64 << 10
)

// LoadOrCreateIdentity reads the private key at path, in OpenSSH's format, and creates it (mode 0600, its folder 0700)
// if it does not exist. Of several processes that create it at once, all get the same key. A file that others can read
// is refused: its key may already be known to them.
func LoadOrCreateIdentity(path string) (*Identity, error) {
	key, err := loadOrCreateKey(path, "Ed25519", "start as a new node", func() (*ed25519.PrivateKey, error) {
		_, key, err := ed25519.GenerateKey(rand.Reader)
		return &key, err
	})
	if err != nil {
		return nil, err
	}
	return newIdentity(*key)
}

// loadOrCreateKey is LoadOrCreateIdentity for a key of any kind. afresh says what moving a damaged file away does.
func loadOrCreateKey[K any](path, kind, afresh string, generate func() (*K, error)) (*K, error) {
	key, err := loadKey[K](path, kind, afresh)
	if !errors.Is(err, fs.ErrNotExist) {
		return key, err
	}
	if err := private.MkdirAll(filepath.Dir(path)); err != nil {
		return nil, fmt.Errorf("create key directory: %w", err)
	}
	lock, err := flock.Dir(filepath.Dir(path))
	if err != nil {
		return nil, fmt.Errorf("create key %s: %w", path, err)
	}
	defer lock.Close()
	if key, err = loadKey[K](path, kind, afresh); !errors.Is(err, fs.ErrNotExist) {
		return key, err
	}
	if key, err = generate(); err != nil {
		return nil, fmt.Errorf("create key %s: %w", path, err)
	}
	block, err := ssh.MarshalPrivateKey(key, keyComment)
	if err != nil {
		return nil, fmt.Errorf("encode key %s: %w", path, err)
	}
	if err := durable.ReplaceFile(path, pem.EncodeToMemory(block)); err != nil {
		return nil, fmt.Errorf("write key %s: %w", path, err)
	}
	return key, nil
}

func loadKey[K any](path, kind, afresh string) (*K, error) {
	data, mode, err := readKeyFile("key", path, maxKeyFileSize)
	if err != nil {
		return nil, err
	}
	switch err := private.Ensure(path, mode, private.NoAccess); {
	case err == nil || durable.IsCarried(path):
	case errors.Is(err, private.ErrMode):
		return nil, fmt.Errorf("open key %s: mode %04o lets others use it: run chmod 600 %s", path, mode, quote.ShellPath(path))
	default:
		return nil, fmt.Errorf("open key: %w", err)
	}
	raw, err := ssh.ParseRawPrivateKey(data)
	if err != nil {
		return nil, fmt.Errorf("read key %s: %w: restore it, or move it away to %s", path, err, afresh)
	}
	key, ok := raw.(*K)
	if !ok {
		return nil, fmt.Errorf("read key %s: not an %s key: move it away to %s", path, kind, afresh)
	}
	return key, nil
}

func newIdentity(private ed25519.PrivateKey) (*Identity, error) {
	signer, err := ssh.NewSignerFromKey(private)
	if err != nil {
		return nil, fmt.Errorf("use key: %w", err)
	}
	return &Identity{private: private, signer: signer, id: idOf(signer.PublicKey())}, nil
}

// Private returns the private key, for signatures outside of SSH.
func (i *Identity) Private() ed25519.PrivateKey { return i.private }

// ID returns the node's ID.
func (i *Identity) ID() NodeID { return i.id }

// PublicKey returns the public key, in the form that TrustFile.Add takes.
func (i *Identity) PublicKey() ssh.PublicKey { return i.signer.PublicKey() }

// AuthorizedKey returns the public key as one line of an authorized_keys file, without the newline (sshd(8),
// AUTHORIZED_KEYS FILE FORMAT).
func (i *Identity) AuthorizedKey() string {
	return strings.TrimSuffix(string(ssh.MarshalAuthorizedKey(i.signer.PublicKey())), "\n")
}

// readKeyFile returns up to limit bytes of a file, and its permissions. what names the file in errors.
func readKeyFile(what, path string, limit int64) ([]byte, fs.FileMode, error) {
	f, err := durable.OpenFile(path, os.O_RDONLY, 0)
	if err != nil {
		return nil, 0, fmt.Errorf("open %s: %w", what, err)
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, 0, fmt.Errorf("stat %s %s: %w", what, path, err)
	}
	data, err := io.ReadAll(io.LimitReader(f, limit))
	if err != nil {
		err = fmt.Errorf("read %s %s: %w", what, path, err)
	}
	return data, info.Mode().Perm(), err
}
