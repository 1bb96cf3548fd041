package format

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/bits"
	"slices"
	"sync"

	"filippo.io/age"
	"github.com/klauspost/compress/zstd"

	"resonate/internal/store/backend"
)

const (
	minPadded = 4 << 10
	window    = 2 << 20 // of zstd, when writing

	// The layout of an age file (https://c2sp.org/age).
	ageIntro     = "age-encryption.org/v1\n"
	ageMaxHeader = 512 // ours have one recipient, and under 200 bytes
	ageNonce     = 16
	ageChunk     = 64 << 10
	ageTag       = 16
)

// padded returns the size to which n bytes are padded. That is Padmé (K. Nikitin et al., PETS 2019): the size has no
// more significant bits than its exponent, which costs at most 7% here.
func padded(n int) int {
	n = max(n, minPadded)
	exponent := bits.Len(uint(n)) - 1
	mask := 1<<(exponent-bits.Len(uint(exponent))) - 1
	return (n + mask) &^ mask
}

// An envelope turns messages into objects and back. It is safe for concurrent use. Its pools let an idle program free
// the memory.
type envelope struct {
	recipient age.Recipient
	identity  age.Identity

	encoders, decoders sync.Pool
}

// seal returns the object with the given name and message.
func (e *envelope) seal(name string, message []byte) ([]byte, error) {
	if len(message) > maxMessage {
		return nil, backend.Put.Failed(name, fmt.Errorf("%d bytes do not fit into one object", len(message)))
	}
	plain, err := e.pack(make([]byte, 0, padded(len(message)+len(message)>>10+minPadded)), name, message)
	if err != nil {
		return nil, err
	}
	return e.encrypt(plain)
}

// pack appends what is encrypted to the empty b: the version, the name, two sizes, the compressed message and zeros.
func (e *envelope) pack(b []byte, name string, message []byte) (_ []byte, err error) {
	encoder, ok := e.encoders.Get().(*zstd.Encoder)
	if !ok {
		encoder, err = zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(window),
			zstd.WithEncoderCRC(false), zstd.WithLowerEncoderMem(true), zstd.WithZeroFrames(true))
		if err != nil {
			return nil, err
		}
	}
	defer e.encoders.Put(encoder)
	b = append(append(b, version, byte(len(name))), name...)
	b = binary.LittleEndian.AppendUint32(b, uint32(len(message)))
	start := len(b) + 4
	b = encoder.EncodeAll(message, append(b, 0, 0, 0, 0))
	binary.LittleEndian.PutUint32(b[start-4:], uint32(len(b)-start))
	return append(b, make([]byte, padded(len(b))-len(b))...), nil
}

func (e *envelope) encrypt(plain []byte) ([]byte, error) {
	out := bytes.NewBuffer(make([]byte, 0, ageMaxHeader+len(plain)+(len(plain)/ageChunk+1)*ageTag))
	w, err := age.Encrypt(out, e.recipient)
	if err != nil {
		return nil, err
	}
	if _, err := w.Write(plain); err != nil {
		return nil, err
	}
	err = w.Close()
	return out.Bytes(), err
}

// open returns the message of an object, which must have the given name.
func (e *envelope) open(name string, sealed []byte) ([]byte, error) {
	size, err := plainSize(sealed)
	if err != nil {
		return nil, err
	}
	plain := make([]byte, size)
	if err := e.decrypt(plain, sealed); err != nil {
		return nil, err
	}
	return e.unpack(name, plain)
}

// plainSize returns how many bytes an age file has when it is decrypted.
func plainSize(sealed []byte) (int, error) {
	if len(sealed) > MaxObject {
		return 0, backend.ErrTooLarge
	}
	start := sealed[:min(len(sealed), ageMaxHeader)]
	if !bytes.HasPrefix(start, []byte(ageIntro)[:min(len(start), len(ageIntro))]) {
		return 0, altered("it is not an age file")
	}
	if len(sealed) < minPadded {
		return 0, errCut
	}
	_, mac, _ := bytes.Cut(start, []byte("\n--- "))
	_, rest, found := bytes.Cut(mac, []byte("\n"))
	if !found {
		return 0, altered("its header has no end")
	}
	payload := len(sealed) - (len(start) - len(rest)) - ageNonce
	chunks := (payload + ageChunk + ageTag - 1) / (ageChunk + ageTag)
	return payload - chunks*ageTag, nil
}

// decrypt fills plain, which has the size from plainSize.
func (e *envelope) decrypt(plain, sealed []byte) error {
	r, err := age.Decrypt(bytes.NewReader(sealed), e.identity)
	if _, ok := errors.AsType[*age.NoIdentityMatchError](err); ok {
		return errWrongKey
	} else if err != nil {
		return altered("its header is not valid") // age's error would quote the bytes
	}
	if _, err = io.ReadFull(r, plain); err == nil {
		_, err = r.Read(make([]byte, 1))
	} else if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	switch {
	case err == io.EOF:
		return nil
	case len(plain) != padded(len(plain)) || errors.Is(err, io.ErrUnexpectedEOF):
		return errCut
	}
	return altered("it fails authentication")
}

// unpack is the reverse of pack. The message does not share memory with plain.
func (e *envelope) unpack(name string, plain []byte) (_ []byte, err error) {
	if len(plain) > 0 && plain[0] != version {
		return nil, backend.Because(errUnknownFormat, fmt.Sprintf("format %d", plain[0]))
	}
	rest, ok := bytes.CutPrefix(plain, slices.Concat([]byte{version, byte(len(name))}, []byte(name)))
	if !ok || len(rest) < 8 {
		return nil, altered("it was written under another name")
	}
	size, packed, rest := binary.LittleEndian.Uint32(rest), binary.LittleEndian.Uint32(rest[4:]), rest[8:]
	if size > maxMessage {
		return nil, backend.Because(backend.ErrTooLarge, fmt.Sprintf("%d bytes when unpacked", size))
	}
	if uint64(packed) > uint64(len(rest)) {
		return nil, altered("its sizes do not fit")
	}
	decoder, ok := e.decoders.Get().(*zstd.Decoder)
	if !ok {
		decoder, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecodeAllCapLimit(true),
			zstd.WithDecoderMaxMemory(maxMessage))
		if err != nil {
			return nil, err
		}
	}
	defer e.decoders.Put(decoder)
	const slack = 64 // lets the decoder copy in whole words
	message, err := decoder.DecodeAll(rest[:packed], make([]byte, 0, size+slack))
	if err != nil || len(message) != int(size) {
		return nil, altered("it cannot be decompressed")
	}
	return message, nil
}
