package format

import (
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"slices"

	"filippo.io/age"

	"resonate/internal/network/members"
	"resonate/internal/store/backend"
	"resonate/merkle"
	"resonate/pkg/encoding/wire"
)

const (
	// workFactor is the base-2 logarithm of scrypt's cost. It is low, because a phrase is random and cannot be guessed.
	workFactor = 8
	maxKey     = 64 << 10 // bytes of the object "key"
)

// Keys are what a machine keeps of a store. They read and write its objects, but cannot sign as the store. They are
// safe for concurrent use.
type Keys struct {
	Folder [16]byte    // the folder's ID when the store was created
	Member members.Key // the store's public key

	data    *age.X25519Identity
	keyHash [sha256.Size]byte // of the stored object "key"
	envelope
}

// ID returns the store's ID as a member.
func (k *Keys) ID() merkle.NodeID { return merkle.NodeID(k.Member.ID()) }

// storedFields defines the message of the object "key".
func (k *Keys) storedFields(c *wire.Codec) {
	wire.Array(c, 1, k.Folder[:])
	if c.Writing() {
		wire.String(c, 2, new(k.data.String()))
	} else if text, read := c.Read(2); read {
		data, err := age.ParseX25519Identity(string(text))
		if err != nil {
			c.Fail(altered("its data key is not valid")) // age's error might quote it
			return
		}
		k.use(data)
	}
}

// localFields defines the message that a machine keeps.
func (k *Keys) localFields(c *wire.Codec) {
	k.storedFields(c)
	wire.Array(c, 3, k.Member[:])
	wire.Array(c, 4, k.keyHash[:])
}

func (k *Keys) use(data *age.X25519Identity) {
	k.data, k.identity, k.recipient = data, data, data.Recipient()
}

// Encode returns the keys for DecodeKeys. The bytes are secret.
func (k *Keys) Encode() []byte { return wire.Append(nil, k.localFields) }

// DecodeKeys reads what Encode wrote.
func DecodeKeys(b []byte) (*Keys, error) {
	k := new(Keys)
	if err := decode(b, k.localFields); err != nil || k.data == nil || k.Member == (members.Key{}) {
		return nil, errors.New("this machine's keys for the store are damaged: join the store again")
	}
	return k, nil
}

// envelope returns the envelope of the object "key". The phrase's text is an ordinary passphrase of age.
func (p Phrase) envelope() (*envelope, error) {
	recipient, err := age.NewScryptRecipient(p.Text())
	if err != nil {
		return nil, err
	}
	identity, err := age.NewScryptIdentity(p.Text())
	if err != nil {
		return nil, err
	}
	recipient.SetWorkFactor(workFactor)
	identity.SetMaxWorkFactor(workFactor)
	return &envelope{recipient: recipient, identity: identity}, nil
}

// Vacant fails with errExists if the backend has a store.
func Vacant(ctx context.Context, b backend.Backend) error {
	switch _, err := getKey(ctx, b); {
	case err == nil || errors.Is(err, backend.ErrTooLarge):
		return errExists
	case !errors.Is(err, backend.ErrNoStore):
		return err
	}
	return nil
}

// Create makes a store for a folder: it writes the object "key", with a new data key.
func Create(ctx context.Context, b backend.Backend, p Phrase, folder [16]byte) (*Keys, error) {
	if err := Vacant(ctx, b); err != nil {
		return nil, err
	}
	//lint:ignore SA1019 The format of the store has an X25519 key, and all machines of a folder must be able to read it.
	data, err := age.GenerateX25519Identity()
	if err != nil {
		return nil, err
	}
	return (&Keys{Folder: folder, data: data}).put(ctx, b, p)
}

// Restore writes the object "key" again, after it was lost or damaged. The phrase must be that of k, and the backend
// must have a head of this store. Otherwise it returns nil, and no error.
func (k *Keys) Restore(ctx context.Context, b backend.Backend, p Phrase) (*Keys, error) {
	if !p.MemberKey().Public().(ed25519.PublicKey).Equal(ed25519.PublicKey(k.Member[:])) {
		return nil, nil
	}
	heads, err := b.List(ctx, HeadsDir)
	isOwn := func(o backend.Object) bool {
		name, ok := ParseName(o.Name)
		sealed, err := b.Get(ctx, o.Name, MaxObject)
		if ok && err == nil {
			_, err = k.OpenHead(name, sealed)
		}
		return ok && err == nil
	}
	if err != nil || !slices.ContainsFunc(heads, isOwn) {
		return nil, nil // the caller reports why the store cannot be unlocked
	}
	if err := b.Delete(ctx, backend.KeyName); err != nil {
		return nil, err
	}
	return k.put(ctx, b, p)
}

// put writes the object "key", and returns the keys that it then gives.
func (k *Keys) put(ctx context.Context, b backend.Backend, p Phrase) (*Keys, error) {
	e, err := p.envelope()
	if err != nil {
		return nil, err
	}
	sealed, err := e.seal(backend.KeyName, wire.Append(nil, k.storedFields))
	if err != nil {
		return nil, err
	}
	if err := b.Put(ctx, backend.KeyName, sealed); err != nil {
		return nil, err
	}
	// Reading it back shows that the credentials allow that, and that no other machine has created a store meanwhile.
	if k, err = Unlock(ctx, b, p); errors.Is(err, ErrWrongPhrase) {
		return nil, errExists
	}
	return k, err
}

// Unlock reads a store's keys with its phrase.
func Unlock(ctx context.Context, b backend.Backend, p Phrase) (*Keys, error) {
	sealed, err := getKey(ctx, b)
	if err != nil {
		return nil, err
	}
	k, err := p.openKey(sealed)
	if errors.Is(err, errWrongKey) {
		return nil, ErrWrongPhrase
	}
	return k, backend.Get.Failed(backend.KeyName, err)
}

func (p Phrase) openKey(sealed []byte) (*Keys, error) {
	e, err := p.envelope()
	if err != nil {
		return nil, err
	}
	message, err := e.open(backend.KeyName, sealed)
	if err != nil {
		return nil, err
	}
	k := &Keys{Member: members.Key(p.MemberKey().Public().(ed25519.PublicKey)), keyHash: sha256.Sum256(sealed)}
	if err := decode(message, k.storedFields); err != nil {
		return nil, err
	}
	if k.data == nil {
		return nil, altered("it has no data key")
	}
	return k, nil
}

// Present checks, with one request, that the backend has the store of these keys. It fails with backend.ErrNoStore or
// ErrOtherStore.
func (k *Keys) Present(ctx context.Context, b backend.Backend) error {
	sealed, err := getKey(ctx, b)
	if errors.Is(err, backend.ErrTooLarge) || err == nil && sha256.Sum256(sealed) != k.keyHash {
		return ErrOtherStore
	}
	return err
}

func getKey(ctx context.Context, b backend.Backend) ([]byte, error) {
	sealed, err := b.Get(ctx, backend.KeyName, maxKey)
	if errors.Is(err, backend.ErrMissing) || errors.Is(err, backend.ErrNoStore) {
		return nil, backend.ErrNoStore
	}
	return sealed, err
}
