// Package devices keeps the logins of the devices that use this machine's folders over SFTP.
//
// A login is stored in the state directory of its folder's node, so it goes with that. Its name is unique among all
// folders of the user, because a plain SSH client names no folder.
package devices

import (
	"bytes"
	"crypto/rand"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/crypto/ssh"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/internal/folder/samefile"
	"resonate/internal/folder/statefile"
	"resonate/internal/network/machine"
	"resonate/pkg/fs/durable"
	"resonate/pkg/fs/flock"
	"resonate/pkg/fs/pathwatch"
	"resonate/pkg/fs/private"
	"resonate/syncproto/sshconn"
)

const (
	devicesDir = "devices" // in a node's state directory

	passwordLength = 20 // of five bits each
	minRSABits     = 2048
)

var validName = regexp.MustCompile(`^[a-z0-9][a-z0-9_-]{0,31}$`)

// CheckName fails with control.ErrBadArgument unless a device may have a name.
func CheckName(name string) error {
	if !validName.MatchString(name) {
		return fmt.Errorf("device %.80q: want a name of small letters, digits, _ and -, 32 at most: %w", name, control.ErrBadArgument)
	}
	return nil
}

// A Login is a stored device. One whose file is damaged has no secret, so it can only be removed.
type Login struct {
	Name  string `json:"-"`
	State string `json:"-"` // the state directory of its folder's node

	ReadOnly bool      `json:"read_only"`
	Made     time.Time `json:"made"`
	Password string    `json:"password_sha256,omitempty"`
	Key      []byte    `json:"key,omitempty"` // in SSH's wire form

	Part    samefile.Directory `json:"directory,omitzero"` // zero: the whole folder
	Expires time.Time          `json:"expires,omitzero"`
	Lost    bool               `json:"lost,omitempty"` // its directory, at Expires
}

// HasEnded reports whether the login is no longer valid. It is still listed, until it is removed or replaced.
func (l Login) HasEnded() bool { return l.Lost || !l.Expires.IsZero() && !time.Now().Before(l.Expires) }

func (l Login) file() *statefile.File {
	if l.Part.Path != "" || !l.Expires.IsZero() {
		return statefile.LimitedLogin
	}
	return statefile.DeviceLogin
}

// Dir returns the device's own directory.
func (l Login) Dir() string { return filepath.Join(l.State, devicesDir, l.Name) }

// Describe returns the device as users see it.
func (l Login) Describe() control.Device {
	d := control.Device{Name: l.Name, Folder: folder.PlaceOf(l.State), ReadOnly: l.ReadOnly, Made: l.Made}
	d.Dir, d.Expires, d.Ended = l.Part.Path, l.Expires, l.HasEnded()
	if l.Made.IsZero() { // read could not decode it
		d.Problem = fmt.Sprintf("its login in %s is damaged: remove the device, and add it again", l.Dir())
	}
	if key, err := ssh.ParsePublicKey(l.Key); err == nil {
		d.Key = ssh.FingerprintSHA256(key)
	}
	return d
}

// Exists reports whether the device has not ended, and has been neither removed nor replaced by another of its name.
func (l Login) Exists() bool {
	now, ok := read(l.State, l.Name)
	return ok && now.Made.Equal(l.Made) && !now.HasEnded()
}

// EverHad reports whether a device was ever added to the node with a state directory.
func EverHad(state string) bool { return !pathwatch.Missing(filepath.Join(state, devicesDir)) }

// Of returns the devices of the node with a state directory, sorted by name.
func Of(state string) (all []Login) {
	entries, _ := pathwatch.ReadDir(filepath.Join(state, devicesDir)) // most have none
	for _, e := range entries {
		if l, ok := read(state, e.Name()); ok {
			all = append(all, l)
		}
	}
	return all
}

func read(state, name string) (l Login, ok bool) {
	l = Login{Name: name, State: state}
	text, err := statefile.LimitedLogin.Read(l.Dir())
	if text == nil && err == nil {
		text, err = statefile.DeviceLogin.Read(l.Dir())
	}
	if json.Unmarshal(text, &l) != nil {
		l = Login{Name: name, State: state}
	}
	return l, validName.MatchString(name) && (text != nil || err != nil && !folder.Absent(err))
}

// A Store has the devices of one user on this machine. Several processes may use it at once.
type Store struct{ StateHome string }

func (s Store) machineDir() string { return machine.Store{StateHome: s.StateHome}.Dir() }

// List returns all devices, sorted by name.
func (s Store) List() (all []Login) {
	states := filepath.Dir(s.machineDir())
	entries, _ := pathwatch.ReadDir(states) // then there is no folder
	for _, e := range entries {
		if e.IsDir() {
			all = append(all, Of(filepath.Join(states, e.Name()))...)
		}
	}
	slices.SortFunc(all, func(a, b Login) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// Valid returns the devices that have not ended.
func (s Store) Valid() []Login { return slices.DeleteFunc(s.List(), Login.HasEnded) }

// Find returns the device of a name among some, or fails with control.ErrNotFound.
func Find(among []Login, name string) (Login, error) {
	if i := slices.IndexFunc(among, func(l Login) bool { return l.Name == name }); i >= 0 {
		return among[i], nil
	}
	return Login{}, fmt.Errorf("device %s: %w", name, control.ErrNotFound)
}

// LogIn returns the device of a name, if it has that key, or with a nil key that password. A wrong name takes as long
// as a wrong password.
func (s Store) LogIn(name string, key ssh.PublicKey, password string) (Login, bool) {
	l, _ := Find(s.Valid(), name) // the zero Login matches nothing
	if key != nil {
		return l, bytes.Equal(l.Key, key.Marshal())
	}
	return l, control.MatchesSecret(l.Password, password)
}

// HostKey returns the machine's host key for devices, and creates it if there is none.
func (s Store) HostKey() (ssh.Signer, error) {
	return sshconn.LoadOrCreateDeviceKey(statefile.DeviceKey.Path(s.machineDir()))
}

// Add adds a device to the node with a state directory. part is the directory that q names. The result lacks the hosts
// and the port.
func (s Store) Add(state string, q control.DeviceRequest, part samefile.Directory) (made control.NewDevice, err error) {
	name, key := q.Name, q.Key
	l := Login{Name: name, State: state, ReadOnly: q.ReadOnly, Made: time.Now(), Part: part}
	if q.TTL != 0 {
		l.Expires = l.Made.Add(q.TTL)
	}
	if key == "" {
		made.Password = strings.ToLower(rand.Text()[:passwordLength])
		l.Password = control.HashSecret(made.Password)
	} else if l.Key, err = parseKey(key); err != nil {
		return made, err
	}
	if err := CheckName(name); err != nil {
		return made, err
	}
	host, err := s.HostKey()
	if err == nil {
		err = s.store(l)
	}
	if err != nil {
		return control.NewDevice{}, fmt.Errorf("add device %s: %w", name, err)
	}
	made.Device, made.Fingerprint = l.Describe(), ssh.FingerprintSHA256(host.PublicKey())
	made.HostKey = strings.TrimSpace(string(ssh.MarshalAuthorizedKey(host.PublicKey())))
	return made, nil
}

func (s Store) store(l Login) error {
	lock, err := flock.Dir(s.machineDir())
	if err != nil {
		return err
	}
	defer lock.Close()
	if other, err := Find(s.List(), l.Name); err == nil && other.HasEnded() {
		if err := other.Remove(); err != nil {
			return err
		}
	} else if err == nil {
		return fmt.Errorf("the folder %s has a device of that name: choose another, or first run: resonate devices remove %s",
			folder.PlaceOf(other.State), l.Name)
	}
	if err = errors.Join(os.RemoveAll(l.Dir()), private.MkdirAll(l.Dir())); err != nil { // a removal may have left some
		return err
	}
	return errors.Join(l.file().WriteJSON(l.Dir(), l), durable.SyncDir(filepath.Dir(l.Dir())), durable.SyncDir(l.State))
}

// End ends a login with a directory now, and for good. Its open connections notice that.
func (s Store) End(l Login) (ended bool, _ error) {
	lock, err := flock.Dir(s.machineDir())
	if err != nil {
		return false, err
	}
	defer lock.Close()
	if !l.Exists() {
		return false, nil
	}
	l.Expires, l.Lost = time.Now(), true
	err = l.file().WriteJSON(l.Dir(), l)
	return err == nil, err
}

// Remove removes a device. Its open connections notice that.
func (l Login) Remove() error {
	if err := errors.Join(statefile.LimitedLogin.Revoke(l.Dir()), statefile.DeviceLogin.Revoke(l.Dir())); err != nil {
		return fmt.Errorf("remove device %s: %w", l.Name, err)
	}
	_ = os.RemoveAll(l.Dir()) // an open session may just be writing there
	return nil
}

// ssh2Key finds the Base64 in a public key file of RFC 4716, which PuTTYgen saves. It follows the header lines.
var ssh2Key = regexp.MustCompile(`^\s*---- BEGIN SSH2 PUBLIC KEY ----\s+(?:[^:\n]+:(?:.*\\\r?\n)*.*\n)*([^:-]+)---- END SSH2 PUBLIC KEY ----\s*$`)

// parseKey returns the wire form of the one key in a text.
func parseKey(text string) ([]byte, error) {
	key, _, options, rest, err := ssh.ParseAuthorizedKey([]byte(text))
	if m := ssh2Key.FindStringSubmatch(text); m != nil {
		wire, _ := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(m[1]), "")) // a part is no key
		key, err = ssh.ParsePublicKey(wire)
	}
	var why string
	switch {
	case err != nil && strings.HasPrefix(text, "PuTTY-User-Key-File"):
		why = `this is a private key: load it in PuTTYgen, and use the file from "Save public key"`
	case err != nil:
		why = "want an OpenSSH public key, such as the file id_ecdsa.pub, or the public key file of PuTTYgen"
	case len(options) > 0 || len(bytes.TrimSpace(rest)) > 0:
		why = "want a single key, without options"
	case key.Type() == ssh.KeyAlgoRSA:
		if key.(ssh.CryptoPublicKey).CryptoPublicKey().(*rsa.PublicKey).N.BitLen() < minRSABits {
			why = fmt.Sprintf("want an RSA key of at least %d bits", minRSABits)
		}
	case !slices.Contains(ssh.SupportedAlgorithms().PublicKeyAuths, key.Type()):
		why = "want an Ed25519, ECDSA or RSA key, and no " + key.Type()
	}
	if why != "" {
		return nil, fmt.Errorf("read the device's key: %s: %w", why, control.ErrBadArgument)
	}
	return key.Marshal(), nil
}
