package machine

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"

	"resonate/internal/network/members"
	"resonate/pkg/fs/durable"
	"resonate/syncproto/sshconn"
)

var thisSystem = sync.OnceValue(systemID)

// SystemTag returns a hash of this system's ID. The ID itself is confidential: see machine-id(5).
func SystemTag() string { return tagOf(thisSystem()) }

func tagOf(system string) string {
	sum := sha256.Sum256([]byte("resonate system\x00" + system))
	return hex.EncodeToString(sum[:8])
}

// Identity returns the machine's key, and creates it if there is none.
func (s Store) Identity() (*sshconn.Identity, error) { return s.identityOn(thisSystem()) }

// identityOn returns the key for the system with an ID. A home directory may be shared by several systems, or cloned to
// another. So the file "key" belongs to the system that the file "system" names, and any other has its own.
func (s Store) identityOn(system string) (*sshconn.Identity, error) {
	tag, name := tagOf(system), "key"
	owner, err := s.keyOwner(tag)
	if err != nil {
		return nil, fmt.Errorf("open this machine's key: %w", err)
	}
	if owner != tag {
		name += "-" + tag
	}
	return sshconn.LoadOrCreateIdentity(filepath.Join(s.Dir(), name))
}

var tagLine = regexp.MustCompile(`^[0-9a-f]{16}\s*$`)

// keyOwner returns the tag of the first system that has used the store. If none has, or the record is damaged, that is
// the given one. But a system that has a key of its own is not the owner, and gets "" then.
func (s Store) keyOwner(tag string) (owner string, err error) {
	path := filepath.Join(s.Dir(), "system")
	read := func() error {
		text, err := os.ReadFile(path)
		if err == nil && !tagLine.Match(text) {
			return fs.ErrNotExist
		}
		owner = strings.TrimSpace(string(text))
		return err
	}
	if s.StateHome != "" && read() == nil {
		return owner, nil
	}
	err = locked(s.StateHome, s.Dir(), func() error {
		if err := read(); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if _, err := os.Lstat(filepath.Join(s.Dir(), "key-"+tag)); err == nil {
			return nil
		}
		owner = tag
		return durable.ReplaceFile(path, []byte(tag+"\n"))
	})
	return owner, err
}

// KeyOf returns the public key of an identity. It is zero for nil.
func KeyOf(id *sshconn.Identity) members.Key {
	if id == nil {
		return members.Key{}
	}
	return members.Key(id.Private().Public().(ed25519.PublicKey))
}
