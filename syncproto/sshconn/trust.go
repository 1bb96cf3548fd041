package sshconn

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"unicode"

	"golang.org/x/crypto/ssh"

	"resonate/pkg/fs/durable"
	"resonate/pkg/fs/flock"
	"resonate/pkg/fs/private"
	"resonate/pkg/text/quote"
	"resonate/pkg/text/textfile"
)

// ErrUntrusted is wrapped by errors for a key that is not trusted.
var ErrUntrusted = errors.New("key is not trusted")

const maxTrustFileSize = 1 << 20

// TrustedKeys is the file name of a TrustFile.
const TrustedKeys = "trusted_keys"

// TrustFile is a file of trusted keys in OpenSSH's authorized_keys format, by which the daemons of one user on one
// machine recognize each other. A line with options grants nothing, since options are not enforced here. It is used by
// several processes at once.
type TrustFile struct{ Path string }

// Add appends a key unless it is there, and creates the file (0600) and its
// folder (0700). Lines that a person wrote stay as they are.
func (t TrustFile) Add(key ssh.PublicKey, comment string) error {
	if err := private.MkdirAll(filepath.Dir(t.Path)); err != nil {
		return fmt.Errorf("create directory of trusted keys: %w", err)
	}
	path := t.Path
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target // replace the link's target, not the link
	}
	lock, err := flock.Dir(filepath.Dir(path))
	if err != nil {
		return fmt.Errorf("add to trusted keys %s: %w", t.Path, err)
	}
	defer lock.Close()
	data, err := t.read()
	if err != nil || trusts(data, key) {
		return err
	}
	if len(data) > 0 && data[len(data)-1] != '\n' {
		data = append(data, '\n')
	}
	line := bytes.TrimSuffix(ssh.MarshalAuthorizedKey(key), []byte("\n"))
	data = append(data, line...)
	if comment = printable(comment, 200); comment != "" {
		data = append(data, " "+comment...)
	}
	if err := durable.ReplaceFile(path, append(data, '\n')); err != nil {
		return fmt.Errorf("write trusted keys %s: %w", t.Path, err)
	}
	return nil
}

// Check returns nil if the file has the key. Otherwise the error is ErrUntrusted, with the fingerprint and the remedy,
// or says why the file cannot be used. The file is read each time, so that a key added by another process is valid at
// once.
func (t TrustFile) Check(key ssh.PublicKey) error {
	data, err := t.read()
	if err != nil || trusts(data, key) {
		return err
	}
	return fmt.Errorf("%w: %s is not in %s: pair the two: resonate invite on one, resonate join on the other", ErrUntrusted, idOf(key), t.Path)
}

func (t TrustFile) read() ([]byte, error) {
	data, mode, err := readKeyFile("trusted keys", t.Path, maxTrustFileSize+1)
	if err == nil {
		err = private.Ensure(t.Path, mode, private.NoWrite)
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case errors.Is(err, private.ErrMode):
		return nil, fmt.Errorf("use trusted keys %s: mode %04o lets other users add keys: review the file, then run chmod 600 %s",
			t.Path, mode, quote.ShellPath(t.Path))
	case len(data) > maxTrustFileSize:
		return nil, fmt.Errorf("read trusted keys %s: over %d bytes: remove lines that are not needed", t.Path, maxTrustFileSize)
	}
	return textfile.Keys(data), err
}

// A NamedKey is a key with its comment.
type NamedKey struct {
	Key     PublicKey
	Comment string
}

// ParseAuthorizedKeys reads Ed25519 keys, a line each, as sshd(8) and `ssh-keygen` write them. Empty lines and comments
// are skipped; any other line is an error.
func ParseAuthorizedKeys(text []byte) ([]NamedKey, error) {
	var out []NamedKey
	for line := range bytes.Lines(text) {
		line = bytes.TrimSpace(line)
		if len(line) == 0 || line[0] == '#' {
			continue
		}
		key, comment, options, _, err := ssh.ParseAuthorizedKey(line)
		switch {
		case err != nil:
			return nil, fmt.Errorf("read key %q: %w: want a line such as `ssh-ed25519 AAAA... name`", printable(string(line), 40), err)
		case key.Type() != ssh.KeyAlgoED25519:
			return nil, fmt.Errorf("read key %s: it is of type %s, but node keys must be Ed25519", ssh.FingerprintSHA256(key), key.Type())
		case len(options) > 0:
			return nil, fmt.Errorf("read key %s: key options are not supported: remove them", ssh.FingerprintSHA256(key))
		}
		out = append(out, NamedKey{key, comment})
	}
	if len(out) == 0 {
		return nil, errors.New("read keys: no key found: want lines such as `ssh-ed25519 AAAA... name`")
	}
	return out, nil
}

// AuthorizedKey returns a raw Ed25519 key as one line of an authorized_keys file, without the newline.
func AuthorizedKey(key [ed25519.PublicKeySize]byte) string {
	public, err := ssh.NewPublicKey(ed25519.PublicKey(key[:]))
	if err != nil {
		return "" // impossible: Ed25519 is supported
	}
	return strings.TrimSuffix(string(ssh.MarshalAuthorizedKey(public)), "\n")
}

// trusts reports whether an authorized_keys text grants a key. Lines that cannot be read are skipped, as sshd skips
// them.
func trusts(text []byte, key ssh.PublicKey) bool {
	want := key.Marshal()
	for len(text) > 0 {
		have, _, options, rest, err := ssh.ParseAuthorizedKey(text)
		if err != nil {
			return false // nothing readable is left
		}
		if len(options) == 0 && bytes.Equal(have.Marshal(), want) {
			return true
		}
		text = rest
	}
	return false
}

// printable makes untrusted text safe for one line of a log or file. It truncates it to limit bytes, and replaces
// non-printable characters with spaces.
func printable(s string, limit int) string {
	s = strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return ' '
		}
		return r
	}, strings.ToValidUTF8(s[:min(len(s), limit)], ""))
	return strings.TrimSpace(s)
}
