package storeclient

import (
	"encoding/json"
	"errors"
	"path/filepath"

	"resonate/internal/folder/statefile"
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

// storedAccess is the content of statefile.StoreAccess.
type storedAccess struct {
	Address   string `json:"address"`
	AccessKey string `json:"access_key,omitempty"`
	SecretKey string `json:"secret_key,omitempty"`
	Keys      []byte `json:"keys"`
}

// loadAccess reads the file in a state directory. It returns nil if there is none.
func loadAccess(state string) (a *access, err error) {
	err = statefile.StoreAccess.LoadPrivate(state, private.NoAccess, func(text []byte) (err error) {
		a, err = parseAccess(text)
		return err
	})
	return a, err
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

// save writes the file in a state directory.
func (a *access) save(state string) error {
	file := statefile.StoreAccess
	err := private.MkdirAll(filepath.Dir(file.Path(state)))
	if err == nil {
		err = file.WriteJSON(state, storedAccess{a.address.String(), a.credentials.AccessKey, a.credentials.SecretKey, a.keys.Encode()})
	}
	if err == nil {
		err = durable.SyncDir(state)
	}
	return err
}
