package control

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"unicode/utf8"
)

// A unix file name is arbitrary bytes, but a JSON string is Unicode, and encoding/json silently replaces invalid bytes.
// So types with paths that users pass back to a command also carry the exact bytes if the two differ: "path_base64" for
// "path".

// exactBytes returns text if JSON cannot represent it, and otherwise nil.
func exactBytes(text string) []byte {
	if utf8.ValidString(text) {
		return nil
	}
	return []byte(text)
}

// A named is a text that may not be UTF-8, with its key in JSON.
type named struct {
	key  string
	text *string
}

// bytesKey is the suffix of the key for the exact bytes.
const bytesKey = "_base64"

// marshalNames encodes the object v, and adds the exact bytes of the texts that JSON cannot represent. v's type must
// not have the MarshalJSON method that calls this.
func marshalNames(v any, texts ...named) ([]byte, error) {
	out, err := json.Marshal(v)
	if err != nil {
		return nil, err
	}
	for _, t := range texts {
		if b := exactBytes(*t.text); b != nil { // the object has the readable form, so a comma can follow
			out = fmt.Appendf(out[:len(out)-1], `,"%s%s":"%s"}`, t.key, bytesKey, base64.StdEncoding.EncodeToString(b))
		}
	}
	return out, nil
}

// unmarshalNames decodes the output of marshalNames into v, whose fields the texts point to.
func unmarshalNames(data []byte, v any, texts ...named) error {
	if err := json.Unmarshal(data, v); err != nil || !bytes.Contains(data, []byte(bytesKey)) {
		return err
	}
	var members map[string]json.RawMessage
	if err := json.Unmarshal(data, &members); err != nil {
		return err
	}
	for _, t := range texts {
		member, ok := members[t.key+bytesKey]
		if !ok {
			continue
		}
		var b []byte
		if err := json.Unmarshal(member, &b); err != nil {
			return err
		}
		*t.text = string(b)
	}
	return nil
}

// MarshalJSON adds "path_base64" for text that is not UTF-8.
func (h Held) MarshalJSON() ([]byte, error) {
	type plain Held
	return marshalNames(plain(h), named{"path", &h.Path})
}

// UnmarshalJSON implements json.Unmarshaler.
func (h *Held) UnmarshalJSON(data []byte) error {
	type plain Held
	return unmarshalNames(data, (*plain)(h), named{"path", &h.Path})
}

// MarshalJSON adds "path_base64" for text that is not UTF-8.
func (p Problem) MarshalJSON() ([]byte, error) {
	type plain Problem
	return marshalNames(plain(p), named{"path", &p.Path})
}

// UnmarshalJSON implements json.Unmarshaler.
func (p *Problem) UnmarshalJSON(data []byte) error {
	type plain Problem
	return unmarshalNames(data, (*plain)(p), named{"path", &p.Path})
}

// MarshalJSON adds "path_base64" for text that is not UTF-8.
func (u UnappliedChange) MarshalJSON() ([]byte, error) {
	type plain UnappliedChange
	return marshalNames(plain(u), named{"path", &u.Path})
}

// UnmarshalJSON implements json.Unmarshaler.
func (u *UnappliedChange) UnmarshalJSON(data []byte) error {
	type plain UnappliedChange
	return unmarshalNames(data, (*plain)(u), named{"path", &u.Path})
}

// MarshalJSON adds "pattern_base64" for text that is not UTF-8.
func (p Pattern) MarshalJSON() ([]byte, error) {
	type plain Pattern
	return marshalNames(plain(p), named{"pattern", &p.Pattern})
}

// UnmarshalJSON implements json.Unmarshaler.
func (p *Pattern) UnmarshalJSON(data []byte) error {
	type plain Pattern
	return unmarshalNames(data, (*plain)(p), named{"pattern", &p.Pattern})
}

// MarshalJSON adds "path_base64" and "file_base64" for text that is not UTF-8.
func (k HistoryVersion) MarshalJSON() ([]byte, error) {
	type plain HistoryVersion
	return marshalNames(plain(k), named{"path", &k.Path}, named{"file", &k.File})
}

// UnmarshalJSON implements json.Unmarshaler.
func (k *HistoryVersion) UnmarshalJSON(data []byte) error {
	type plain HistoryVersion
	return unmarshalNames(data, (*plain)(k), named{"path", &k.Path}, named{"file", &k.File})
}

// MarshalJSON adds "path_base64" for text that is not UTF-8.
func (e TreeEntry) MarshalJSON() ([]byte, error) {
	type plain TreeEntry
	return marshalNames(plain(e), named{"path", &e.Path})
}

// UnmarshalJSON implements json.Unmarshaler.
func (e *TreeEntry) UnmarshalJSON(data []byte) error {
	type plain TreeEntry
	return unmarshalNames(data, (*plain)(e), named{"path", &e.Path})
}

// MarshalJSON adds "path_base64" for text that is not UTF-8.
func (w Why) MarshalJSON() ([]byte, error) {
	type plain Why
	return marshalNames(plain(w), named{"path", &w.Path})
}

// UnmarshalJSON implements json.Unmarshaler.
func (w *Why) UnmarshalJSON(data []byte) error {
	type plain Why
	return unmarshalNames(data, (*plain)(w), named{"path", &w.Path})
}

// MarshalJSON adds "path_base64" for text that is not UTF-8.
func (d Difference) MarshalJSON() ([]byte, error) {
	type plain Difference
	return marshalNames(plain(d), named{"path", &d.Path})
}

// UnmarshalJSON implements json.Unmarshaler.
func (d *Difference) UnmarshalJSON(data []byte) error {
	type plain Difference
	return unmarshalNames(data, (*plain)(d), named{"path", &d.Path})
}

// MarshalJSON adds "path_base64" for text that is not UTF-8.
func (c Conflict) MarshalJSON() ([]byte, error) {
	type plain Conflict
	return marshalNames(plain(c), named{"path", &c.Path})
}

// UnmarshalJSON implements json.Unmarshaler.
func (c *Conflict) UnmarshalJSON(data []byte) error {
	type plain Conflict
	return unmarshalNames(data, (*plain)(c), named{"path", &c.Path})
}

// MarshalJSON adds "path_base64" for text that is not UTF-8.
func (c ConflictVersion) MarshalJSON() ([]byte, error) {
	type plain ConflictVersion
	return marshalNames(plain(c), named{"path", &c.Path})
}

// UnmarshalJSON implements json.Unmarshaler.
func (c *ConflictVersion) UnmarshalJSON(data []byte) error {
	type plain ConflictVersion
	return unmarshalNames(data, (*plain)(c), named{"path", &c.Path})
}

// MarshalJSON adds "path_base64" for text that is not UTF-8.
func (r Resolved) MarshalJSON() ([]byte, error) {
	type plain Resolved
	return marshalNames(plain(r), named{"path", &r.Path})
}

// UnmarshalJSON implements json.Unmarshaler.
func (r *Resolved) UnmarshalJSON(data []byte) error {
	type plain Resolved
	return unmarshalNames(data, (*plain)(r), named{"path", &r.Path})
}

// MarshalJSON adds "path_base64" and "now_base64" for text that is not UTF-8.
func (r ResolvedCopy) MarshalJSON() ([]byte, error) {
	type plain ResolvedCopy
	return marshalNames(plain(r), named{"path", &r.Path}, named{"now", &r.Now})
}

// UnmarshalJSON implements json.Unmarshaler.
func (r *ResolvedCopy) UnmarshalJSON(data []byte) error {
	type plain ResolvedCopy
	return unmarshalNames(data, (*plain)(r), named{"path", &r.Path}, named{"now", &r.Now})
}

// plainEvent is an Event without its methods.
type plainEvent Event

func (e *Event) names() []named {
	return []named{{"path", &e.Path}, {"from", &e.From}, {"copy", &e.Copy}, {"name", &e.Name}}
}

// MarshalJSON adds "path_base64", "from_base64", "copy_base64" and "name_base64" for text that is not UTF-8.
func (e Event) MarshalJSON() ([]byte, error) { return marshalNames(plainEvent(e), e.names()...) }

// UnmarshalJSON implements json.Unmarshaler.
func (e *Event) UnmarshalJSON(data []byte) error {
	return unmarshalNames(data, (*plainEvent)(e), e.names()...)
}

// MarshalJSON adds the number and the hash to the event.
func (a Audited) MarshalJSON() ([]byte, error) {
	return marshalNames(struct {
		Number uint64 `json:"number"`
		plainEvent
		Chain  string `json:"chain"`
		Broken bool   `json:"broken,omitempty"`
	}{a.Number, plainEvent(a.Event), a.Chain, a.Broken}, a.names()...)
}

// MarshalJSON adds "resource_base64" for a path that is not UTF-8.
func (l Lock) MarshalJSON() ([]byte, error) {
	type plain Lock
	resource := l.Resource.String()
	return marshalNames(plain(l), named{"resource", &resource})
}

// UnmarshalJSON implements json.Unmarshaler.
func (l *Lock) UnmarshalJSON(data []byte) error {
	type plain Lock
	resource := ""
	err := unmarshalNames(data, (*plain)(l), named{"resource", &resource})
	if err == nil && resource != "" {
		err = l.Resource.UnmarshalText([]byte(resource))
	}
	return err
}

// MarshalJSON adds "from_base64" and "to_base64" for text that is not UTF-8.
func (s Split) MarshalJSON() ([]byte, error) {
	type plain Split
	return marshalNames(plain(s), named{"from", &s.From}, named{"to", &s.To})
}

// UnmarshalJSON implements json.Unmarshaler.
func (s *Split) UnmarshalJSON(data []byte) error {
	type plain Split
	return unmarshalNames(data, (*plain)(s), named{"from", &s.From}, named{"to", &s.To})
}

// MarshalJSON adds "path_base64" for text that is not UTF-8.
func (u Unsent) MarshalJSON() ([]byte, error) {
	type plain Unsent
	return marshalNames(plain(u), named{"path", &u.Path})
}

// UnmarshalJSON implements json.Unmarshaler.
func (u *Unsent) UnmarshalJSON(data []byte) error {
	type plain Unsent
	return unmarshalNames(data, (*plain)(u), named{"path", &u.Path})
}
