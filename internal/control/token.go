package control

import (
	"cmp"
	"fmt"
)

// A Token is a fencing token. Each grant of a resource has a greater token than all earlier ones, across restarts,
// leaders and lock tables. A holder passes it to the resource that it uses, which refuses tokens below the highest that
// it has seen. So a holder that has lost its lock unknowingly can do no harm.
type Token struct {
	Generation uint64 // of the lock table
	Index      uint64 // within it
}

// tokenFormat has a fixed length, so that a shell or a database can compare tokens as text.
const tokenFormat = "%016x.%016x"

// Compare returns -1, 0 or 1 as t is lower than, equal to or greater than o.
func (t Token) Compare(o Token) int {
	return cmp.Or(cmp.Compare(t.Generation, o.Generation), cmp.Compare(t.Index, o.Index))
}

// String returns a form of t that sorts as text in the same order as tokens do.
func (t Token) String() string { return fmt.Sprintf(tokenFormat, t.Generation, t.Index) }

// ParseToken parses the output of String. Errors wrap ErrBadArgument.
func ParseToken(s string) (Token, error) {
	var t Token
	if _, err := fmt.Sscanf(s, "%16x.%16x", &t.Generation, &t.Index); err != nil || t.String() != s {
		return Token{}, fmt.Errorf("read token %.40q: want 16 hexadecimal digits, a dot, and 16 more: %w", s, ErrBadArgument)
	}
	return t, nil
}

// MarshalText implements encoding.TextMarshaler.
func (t Token) MarshalText() ([]byte, error) { return []byte(t.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (t *Token) UnmarshalText(text []byte) error {
	v, err := ParseToken(string(text))
	if err == nil {
		*t = v
	}
	return err
}
