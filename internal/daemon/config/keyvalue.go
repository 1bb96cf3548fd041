package config

import (
	"flag"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"resonate/internal/ui/display"
)

// valueKind is the TOML type of a key, as an error message describes it.
type valueKind string

const (
	kindText   valueKind = "a quoted string" // a duration or a size may also be an integer
	kindSwitch valueKind = "true or false, without quotes"
	kindNumber valueKind = "a number, without quotes"
	kindList   valueKind = `a list of quoted strings, such as ["a", "b"]` // or a single string
)

// kindOf derives the kind from the flag's Go type, so that every new flag is also a key.
func kindOf(f *flag.Flag) valueKind {
	if IsSwitch(f) {
		return kindSwitch
	}
	switch reflect.Indirect(reflect.ValueOf(f.Value)).Kind() {
	case reflect.Slice:
		return kindList
	case reflect.Int, reflect.Uint, reflect.Float64:
		return kindNumber
	}
	return kindText
}

// flagTexts converts a TOML value to arguments of the flag's Set method: one, or several for a list.
func flagTexts(f *flag.Flag, v any) ([]string, error) {
	kind := kindOf(f)
	switch v := v.(type) {
	case string:
		if kind == kindText || kind == kindList {
			return []string{v}, nil
		}
	case bool:
		if kind == kindSwitch {
			return []string{strconv.FormatBool(v)}, nil
		}
	case int64:
		whole := reflect.Indirect(reflect.ValueOf(f.Value)).Kind() == reflect.Int64
		if kind == kindNumber || kind == kindText && whole {
			return []string{strconv.FormatInt(v, 10)}, nil
		}
	case float64:
		if kind == kindNumber {
			return []string{strconv.FormatFloat(v, 'f', -1, 64)}, nil
		}
	case []any:
		if kind == kindList {
			return textsOf(v)
		}
	}
	return nil, fmt.Errorf("want %s", kind)
}

func textsOf(list []any) ([]string, error) {
	texts := make([]string, 0, len(list))
	for _, v := range list {
		text, ok := v.(string)
		if !ok {
			return nil, fmt.Errorf("want %s", kindList)
		}
		texts = append(texts, text)
	}
	return texts, nil
}

// literal formats the flag's value as TOML.
func literal(f *flag.Flag) (string, error) {
	switch kindOf(f) {
	case kindSwitch, kindNumber:
		return f.Value.String(), nil
	case kindList:
		var quoted []string
		for list, i := reflect.Indirect(reflect.ValueOf(f.Value)), 0; i < list.Len(); i++ {
			q, err := quotedText(fmt.Sprint(list.Index(i).Interface()))
			if err != nil {
				return "", err
			}
			quoted = append(quoted, q)
		}
		return "[" + strings.Join(quoted, ", ") + "]", nil
	}
	return quotedText(f.Value.String())
}

// quotedText formats s as a basic string of TOML 1.0. It fails unless s is UTF-8.
func quotedText(s string) (string, error) {
	if !utf8.ValidString(s) {
		return "", fmt.Errorf("%s is not valid UTF-8, which a configuration file requires", display.Name(s))
	}
	var b strings.Builder
	b.WriteByte('"')
	for _, r := range s {
		switch {
		case r == '"' || r == '\\':
			b.WriteByte('\\')
			b.WriteRune(r)
		case unicode.IsControl(r):
			fmt.Fprintf(&b, `\u%04X`, r)
		default:
			b.WriteRune(r)
		}
	}
	b.WriteByte('"')
	return b.String(), nil
}

// IsSwitch reports whether a flag takes no value.
func IsSwitch(f *flag.Flag) bool {
	b, ok := f.Value.(interface{ IsBoolFlag() bool })
	return ok && b.IsBoolFlag()
}
