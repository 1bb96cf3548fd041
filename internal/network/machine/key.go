package machine

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"regexp"
	"strings"
	"sync"

	"resonate/internal/folder/statefile"
	"resonate/internal/network/members"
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
	tag, key := tagOf(system), statefile.MachineKey
	owner, err := s.keyOwner(tag)
	if err != nil {
		return nil, fmt.Errorf("open this machine's key: %w", err)
	}
	if owner != tag {
		key = statefile.SystemKey.For(tag)
	}
	return sshconn.LoadOrCreateIdentity(key.Path(s.Dir()))
}

var tagLine = regexp.MustCompile(`^[0-9a-f]{16}\s*$`)

// keyOwner returns the tag of the first system that has used the store. If none has, or the record is damaged, that is
// the given one. But a system that has a key of its own is not the owner, and gets "" then.
func (s Store) keyOwner(tag string) (owner string, err error) {
	isRecorded := func() bool {
		var text []byte
		if text, err = statefile.System.Read(s.Dir()); tagLine.Match(text) {
			owner = strings.TrimSpace(string(text))
		}
		return owner != ""
	}
	if s.StateHome != "" && isRecorded() {
		return owner, nil
	}
	err = locked(s.StateHome, s.Dir(), func() error {
		if isRecorded() || err != nil || statefile.SystemKey.For(tag).Exists(s.Dir()) {
			return err
		}
		owner = tag
		return statefile.System.Write(s.Dir(), []byte(tag+"\n"))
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
