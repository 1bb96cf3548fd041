package web

import (
	"crypto/rand"
	"crypto/subtle"
	"slices"
	"sync"
)

// maxTickets is how many unused tickets of one kind stay valid.
const maxTickets = 32

// tickets are secrets that can each be exchanged once for a value. The zero value is ready for use.
type tickets[T any] struct {
	mu   sync.Mutex
	open []ticket[T] // the oldest first
}

type ticket[T any] struct {
	secret string
	value  T
}

// issue returns a new secret for a value.
func (t *tickets[T]) issue(value T) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	secret := rand.Text()
	t.open = append(t.open[max(0, len(t.open)+1-maxTickets):], ticket[T]{secret, value})
	return secret
}

// redeem returns the value of a secret, which is then no longer valid.
func (t *tickets[T]) redeem(secret string) (value T, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	i := t.index(secret)
	if i < 0 {
		return value, false
	}
	value = t.open[i].value
	t.open = slices.Delete(t.open, i, i+1)
	return value, true
}

// valid reports whether a secret can be redeemed.
func (t *tickets[T]) valid(secret string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.index(secret) >= 0
}

func (t *tickets[T]) index(secret string) int {
	return slices.IndexFunc(t.open, func(it ticket[T]) bool { return subtle.ConstantTimeCompare([]byte(secret), []byte(it.secret)) == 1 })
}
