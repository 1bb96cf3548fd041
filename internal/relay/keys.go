package relay

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/crypto/ssh"

	"resonate/durable"
	"resonate/syncproto/sshconn"
)

// Keys are a relay's whole state: its host key and its secret.
type Keys struct {
	signer ssh.Signer
	secret [16]byte
}

// LoadKeys reads the files "key" and "secret" in dir, and creates those that are missing.
func LoadKeys(dir string) (k Keys, err error) {
	id, err := sshconn.LoadOrCreateIdentity(filepath.Join(dir, "key"))
	if err != nil {
		return k, err
	}
	if k.signer, err = ssh.NewSignerFromKey(id.Private()); err != nil {
		return k, fmt.Errorf("use the relay's key: %w", err)
	}
	path := filepath.Join(dir, "secret")
	text, err := os.ReadFile(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		rand.Read(k.secret[:]) // documented never to fail
		err = durable.ReplaceFile(path, []byte(letters.EncodeToString(k.secret[:])+"\n"))
	case err == nil && !decode(&k.secret, strings.TrimSpace(string(text))):
		err = errors.New("the file is damaged: restore it, or delete it to get a new address")
	}
	if err != nil {
		return k, fmt.Errorf("load the relay's secret %s: %w", path, err)
	}
	return k, nil
}

// Address returns the address of the relay, which nodes reach at hostPort.
func (k Keys) Address(hostPort string) (Address, error) {
	return Address{hostPort, k.secret, fingerprintOf(k.signer.PublicKey())}, checkHostPort(hostPort)
}
