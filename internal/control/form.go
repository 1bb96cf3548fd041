package control

import (
	"cmp"
	"encoding"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// A form carries the arguments of a call. The client writes it and the server reads it, with the same calls of field,
// so the two cannot disagree.
type form struct {
	url.Values
	reading bool
	body    url.Values // when reading: the values that are not from the URL
	err     error      // about the first field that could not be read
}

func newForm() *form { return &form{Values: url.Values{}} }

// formOf returns the form of a request that has been parsed.
func formOf(r *http.Request) *form { return &form{Values: r.Form, body: r.PostForm, reading: true} }

func (f *form) fail(err error) { f.err = cmp.Or(f.err, err) }

// field writes *v to the named field, or reads it from there, and returns f. A type with a method fields names its
// fields itself, and name is then "". An absent field is read as empty text, which is no valid number or time.
func (f *form) field(name string, v any) *form {
	if compound, ok := v.(interface{ fields(*form) }); ok {
		compound.fields(f)
	} else if f.reading {
		f.read(name, v)
	} else {
		f.write(name, v)
	}
	return f
}

// optional is field for a number or time that is zero if the field is empty.
func (f *form) optional[T comparable](name string, v *T) {
	var zero T
	if f.Get(name) != "" || *v != zero {
		f.field(name, v)
	}
}

func (f *form) write(name string, v any) {
	switch v := v.(type) {
	case *[]string:
		f.Values[name] = *v
	case *string:
		f.Set(name, *v)
	case *Keep:
		f.Set(name, string(*v))
	case *bool:
		f.Set(name, strconv.FormatBool(*v))
	case *int:
		f.Set(name, strconv.Itoa(*v))
	case *time.Time:
		f.Set(name, v.Format(time.RFC3339Nano))
	default:
		f.Set(name, v.(fmt.Stringer).String())
	}
}

func (f *form) read(name string, v any) {
	text := f.Get(name)
	want := func(ok bool, what string) {
		if !ok {
			f.fail(fmt.Errorf("read %s %q: want %s: %w", name, text, what, ErrBadArgument))
		}
	}
	var err error
	switch v := v.(type) {
	case *[]string:
		*v = f.Values[name]
	case *string:
		*v = text
	case *Keep:
		*v = Keep(text)
	case *bool:
		*v = text == "true"
	case *int:
		*v, err = strconv.Atoi(text)
		want(err == nil && *v >= 0, "a number")
	case *time.Duration:
		*v, err = time.ParseDuration(text)
		want(err == nil, "a time")
	case *time.Time:
		*v, err = time.Parse(time.RFC3339Nano, text)
		want(err == nil, "a time in the form of RFC 3339")
	default:
		f.fail(v.(encoding.TextUnmarshaler).UnmarshalText([]byte(text)))
	}
}
