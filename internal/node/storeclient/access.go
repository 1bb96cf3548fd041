package storeclient

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"resonate/internal/store/backend"
	"resonate/internal/store/format"
	"resonate/pkg/fs/durable"
	"resonate/pkg/fs/private"
)

// access is all that a node keeps to use a store. The recovery phrase cannot be derived from it.
type access struct {
	address     backend.Address
	credentials backend.Credentials
	keys        *format.Keys
}

// accessFile is the name of the file with a storedAccess, as JSON.
const accessFile = "access"

type storedAccess struct {
	Address   string `json:"address"`
	AccessKey string `json:"access_key,omitempty"`
	SecretKey string `json:"secret_key,omitempty"`
	Keys      []byte `json:"keys"`
}

// loadAccess reads the file in dir. It returns nil if there is none.
func loadAccess(dir string) (*access, error) {
	path := filepath.Join(dir, accessFile)
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err == nil {
		err = private.Ensure(path, info.Mode(), private.NoAccess)
	}
	var text []byte
	if err == nil {
		text, err = os.ReadFile(path)
	}
	var a *access
	if err == nil {
		a, err = parseAccess(text)
	}
	if err != nil {
		return nil, fmt.Errorf("read the store's keys in %s: %w; to write them again: resonate store join ADDRESS", path, err)
	}
	return a, nil
}

// errDamaged replaces the errors of the parsers, which may quote a secret.
var errDamaged = errors.New("the file is damaged")

func parseAccess(text []byte) (*access, error) {
	var s storedAccess
	jsonErr := json.Unmarshal(text, &s)
	address, addressErr := backend.ParseAddress(s.Address)
	keys, keysErr := format.DecodeKeys(s.Keys)
	if errors.Join(jsonErr, addressErr, keysErr) != nil {
		return nil, errDamaged
	}
	return &access{address, backend.Credentials{AccessKey: s.AccessKey, SecretKey: s.SecretKey}, keys}, nil
}

// save writes the file in dir.
func (a *access) save(dir string) error {
	text, err := json.Marshal(storedAccess{a.address.String(), a.credentials.AccessKey, a.credentials.SecretKey, a.keys.Encode()})
	if err == nil {
		err = private.MkdirAll(dir)
	}
	if err == nil {
		err = durable.ReplaceFile(filepath.Join(dir, accessFile), text)
	}
	if err == nil {
		err = durable.SyncDir(filepath.Dir(dir))
	}
	if err != nil {
		return fmt.Errorf("save the store's keys: %w", err)
	}
	return nil
}
