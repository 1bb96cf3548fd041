// Package memory is a backend for tests and the simulator. It can fail, lose, cut and alter objects, and roll back. It
// starts no goroutine, and reads no clock and no random numbers.
package memory

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"

	"resonate/internal/store/backend"
)

// A Call is a call of a backend, with the object or directory that it names.
type Call struct {
	Op   backend.Op
	Name string
}

// A Hook wraps each call, which do carries out. It may fail without calling do, or afterwards, as when an answer is
// lost.
type Hook func(ctx context.Context, c Call, do func() error) error

// A Store has objects in memory. As a backend it behaves like a bucket: it works without backend.KeyName.
type Store struct {
	backend.Backend

	mu      sync.Mutex
	objects map[string][]byte // the values are never changed
}

// New returns an empty store.
func New() *Store {
	s := &Store{objects: make(map[string][]byte)}
	s.Backend = s.With(func(_ context.Context, _ Call, do func() error) error { return do() })
	return s
}

// With returns a backend for the same objects, whose calls go through hook.
func (s *Store) With(hook Hook) backend.Backend { return view{s, hook} }

// Names returns the names of all objects, sorted.
func (s *Store) Names() []string { return slices.Sorted(maps.Keys(s.Snapshot().objects)) }

// Size returns the sum of the objects' sizes.
func (s *Store) Size() (size int64) {
	for _, data := range s.Snapshot().objects {
		size += int64(len(data))
	}
	return size
}

// Bytes returns a copy of an object, or nil if there is none.
func (s *Store) Bytes(name string) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.objects[name])
}

// Set stores a copy of data as an object.
func (s *Store) Set(name string, data []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.objects[name] = append([]byte{}, data...)
}

// Lose removes an object.
func (s *Store) Lose(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.objects, name)
}

// Cut truncates an object to at most size bytes.
func (s *Store) Cut(name string, size int) {
	s.change(name, func(data []byte) []byte { return data[:min(size, len(data))] })
}

// Alter flips a bit of an object, at offset modulo its size.
func (s *Store) Alter(name string, offset int) {
	s.change(name, func(data []byte) []byte {
		data[offset%len(data)] ^= 1
		return data
	})
}

// change replaces an object, unless it is missing or empty, by what f makes of a copy.
func (s *Store) change(name string, f func([]byte) []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if data := s.objects[name]; len(data) > 0 {
		s.objects[name] = f(slices.Clone(data))
	}
}

// A Snapshot is the state of a store at some time.
type Snapshot struct{ objects map[string][]byte }

// Snapshot returns the current state.
func (s *Store) Snapshot() Snapshot {
	s.mu.Lock()
	defer s.mu.Unlock()
	return Snapshot{maps.Clone(s.objects)}
}

// Restore rolls the store back.
func (s *Store) Restore(to Snapshot) {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.objects)
	maps.Copy(s.objects, to.objects)
}

type view struct {
	store *Store
	hook  Hook
}

func (v view) call(ctx context.Context, op backend.Op, name string, do func() error) error {
	if err := backend.CheckName(name); err != nil && op != backend.List {
		return err
	}
	if err := ctx.Err(); err != nil {
		return op.Failed(name, err)
	}
	return op.Failed(name, v.hook(ctx, Call{op, name}, do))
}

func (v view) Put(ctx context.Context, name string, data []byte) error {
	return v.call(ctx, backend.Put, name, func() error { v.store.Set(name, data); return nil })
}

func (v view) Get(ctx context.Context, name string, limit int64) ([]byte, error) {
	var data []byte
	err := v.call(ctx, backend.Get, name, func() error {
		switch data = v.store.Bytes(name); {
		case data == nil:
			return backend.ErrMissing
		case int64(len(data)) > limit:
			return backend.ErrTooLarge
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return data, nil
}

func (v view) List(ctx context.Context, dir string) ([]backend.Object, error) {
	var objects []backend.Object
	err := v.call(ctx, backend.List, dir, func() error {
		prefix, err := backend.Prefix(dir)
		for name, data := range v.store.Snapshot().objects {
			if strings.HasPrefix(name, prefix) && backend.ValidName(name) {
				objects = append(objects, backend.Object{Name: name, Size: int64(len(data))})
			}
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	backend.Sort(objects)
	return objects, nil
}

func (v view) Delete(ctx context.Context, name string) error {
	return v.call(ctx, backend.Delete, name, func() error { v.store.Lose(name); return nil })
}

func (view) Close() error { return nil }
