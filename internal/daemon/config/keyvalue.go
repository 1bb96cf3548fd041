package config

import (
	"flag"
	"fmt"
	"reflect"
	"strconv"
	"strings"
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

// literal formats the flag's value as TOML. Strings are in double quotes, as in the manual; the TOML library cannot be
// made to write those.
func literal(f *flag.Flag) (string, error) {
	kind, value := kindOf(f), f.Value.String()
	if !utf8.ValidString(value) {
		return "", fmt.Errorf("%s is not valid UTF-8, which a configuration file requires", display.Name(value))
	}
	switch kind {
	case kindSwitch, kindNumber:
		return value, nil
	case kindList:
		var quoted []string
		for _, item := range reflect.Indirect(reflect.ValueOf(f.Value)).Seq2() {
			quoted = append(quoted, strconv.QuoteToGraphic(fmt.Sprint(item.Interface())))
		}
		return tomlEscapes.Replace("[" + strings.Join(quoted, ", ") + "]"), nil
	}
	return tomlEscapes.Replace(strconv.QuoteToGraphic(value)), nil
}

// tomlEscapes replaces the escapes of Go that TOML 1.0 lacks.
var tomlEscapes = strings.NewReplacer(`\\`, `\\`, `\a`, `\u0007`, `\v`, `\u000b`, `\x`, `\u00`)

// IsSwitch reports whether a flag takes no value.
func IsSwitch(f *flag.Flag) bool {
	b, ok := f.Value.(interface{ IsBoolFlag() bool })
	return ok && b.IsBoolFlag()
}
