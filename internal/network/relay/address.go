package relay

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/crypto/ssh"

	"resonate/pkg/fs/durable"
	"resonate/syncproto/sshconn"
)

const scheme = "relay://"

// An Address is all that a node needs to use a relay. Its text is relay://SECRET@HOST:PORT/FINGERPRINT.
type Address struct {
	HostPort    string
	secret      [16]byte
	fingerprint [16]byte // the start of the SHA-256 of the relay's key
}

var letters = base32.NewEncoding("abcdefghijklmnopqrstuvwxyz234567").WithPadding(base32.NoPadding)

func fingerprintOf(key ssh.PublicKey) [16]byte {
	sum := sha256.Sum256(key.Marshal())
	return [16]byte(sum[:])
}

// IsAddress reports whether text is meant as the address of a relay.
func IsAddress(text string) bool { return strings.HasPrefix(text, scheme) }

// ParseAddress parses the text of an address. Its errors do not repeat the secret.
func ParseAddress(text string) (a Address, err error) {
	rest, hasScheme := strings.CutPrefix(text, scheme)
	secret, rest, hasSecret := strings.Cut(rest, "@")
	hostPort, fingerprint, hasFingerprint := strings.Cut(rest, "/")
	switch {
	case !hasScheme || !hasSecret || !hasFingerprint:
		return a, errors.New("want relay://SECRET@HOST:PORT/FINGERPRINT, as resonate relay prints it")
	case !decode(&a.secret, secret):
		return Address{}, errors.New("the relay's secret is incomplete or mistyped: copy the whole address")
	case !decode(&a.fingerprint, fingerprint):
		return Address{}, errors.New("the relay's fingerprint is incomplete or mistyped: copy the whole address")
	}
	a.HostPort = hostPort
	return a, checkHostPort(hostPort)
}

func decode(into *[16]byte, text string) bool {
	if len(text) != letters.EncodedLen(len(into)) {
		return false
	}
	n, err := letters.Decode(into[:], []byte(text))
	return err == nil && n == len(into)
}

// maxHostPort leaves room for sshconn.RelayPrefix in a member's address.
const maxHostPort = 240

// checkHostPort admits only characters that are safe in a line of a file and in a member's statement.
func checkHostPort(hostPort string) error {
	host, port, err := net.SplitHostPort(hostPort)
	unusual := func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && !strings.ContainsRune(".-_:", r)
	}
	if err != nil || host == "" || len(hostPort) > maxHostPort || strings.ContainsFunc(host, unusual) {
		return errors.New("want the relay's HOST:PORT with a host name or an IP address, an IPv6 address in brackets")
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return errors.New("the relay's port is not a number from 1 to 65535")
	}
	return nil
}

// Text returns the whole address, including the secret.
func (a Address) Text() string {
	return scheme + letters.EncodeToString(a.secret[:]) + "@" + a.HostPort + "/" + letters.EncodeToString(a.fingerprint[:])
}

// String returns relay/HOST:PORT, which is safe to log and to announce.
func (a Address) String() string { return sshconn.RelayPrefix + a.HostPort }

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
