// Package pasted reads what people paste into the page from a terminal or a file manager: paths, and the command that
// an invitation prints. It is only for text from the user, never for names from a peer.
package pasted

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

var (
	scheme   = regexp.MustCompile(`^(?i:file:/|[a-z][a-z0-9+.-]+://)`)
	variable = regexp.MustCompile(`^(?:\$([A-Za-z_]\w*)|\$\{(\w+)\}|%(\w+)%|\$env:(\w+))$`)
)

// Path removes the quotes and escapes from a path, and resolves a file URL and variables. A leading ~/ stays. A full
// path that exists as it is written is returned unchanged.
func Path(text string, env func(string) string) (string, error) {
	if exists(text, env) {
		return text, nil
	}
	text = strings.TrimSpace(text)
	if all, ok := words(text); ok && len(all) == 1 && utf8.ValidString(text) {
		text = all[0]
	}
	if scheme.MatchString(text) {
		return fromURL(text)
	}
	parts := strings.Split(filepath.ToSlash(text), "/")
	for i, part := range parts {
		name := ""
		if match := variable.FindStringSubmatch(part); match != nil {
			name = strings.Join(match[1:], "")
		}
		switch {
		case i == 0 && name == "HOME":
			parts[i] = "~"
		case name != "" && env(name) != "":
			parts[i] = env(name)
		case name != "", i == 0 && len(part) > 1 && part[0] == '~':
			return "", fmt.Errorf("cannot tell what %s stands for: enter the full path", part)
		}
	}
	return filepath.FromSlash(strings.Join(parts, "/")), nil
}

func exists(path string, env func(string) string) bool {
	if rest, ok := strings.CutPrefix(path, "~/"); ok {
		path = filepath.Join(env("HOME"), rest)
	}
	_, err := os.Lstat(path)
	return err == nil && filepath.IsAbs(path)
}

func fromURL(text string) (string, error) {
	u, err := url.Parse(strings.NewReplacer("#", "%23", "?", "%3F").Replace(text)) // a file has no fragment or query
	if err != nil || u.Scheme != "file" || u.Host != "" && u.Host != "localhost" {
		return "", fmt.Errorf("the address %s is not a directory on this machine: enter a path, such as ~/shared", text)
	}
	if rest := strings.TrimPrefix(u.Path, "/"); filepath.VolumeName(rest) != "" {
		return filepath.FromSlash(rest), nil
	}
	return filepath.FromSlash(u.Path), nil
}

var closing = map[rune]rune{'"': '"', '\'': '\'', '“': '”', '‘': '’', '„': '“', '`': '`'}

// words splits a line as a shell does, except that a quote within a name, as in "Ann's", is a character. ok is false if
// a quote is not closed.
func words(line string) (all []string, ok bool) {
	var word []rune
	var until rune // the quote that is awaited
	mayQuote := true
	text := []rune(line + " ")
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case until != 0 && c == until:
			until = 0
		case until != 0:
			word = append(word, c)
		case mayQuote && closing[c] != 0:
			until = closing[c]
		case c == '\\' && i+2 < len(text) && isEscaped(text[i+1]):
			i++
			word = append(word, text[i])
		case !unicode.IsSpace(c):
			word, mayQuote = append(word, c), c == '/' || c == '='
		case len(word) > 0:
			all, word, mayQuote = append(all, string(word)), nil, true
		}
	}
	return all, until == 0
}

// isEscaped reports whether a backslash before c is a shell's escape.
func isEscaped(c rune) bool {
	return filepath.Separator == '/' && strings.ContainsRune(` '"()[]&!;,#`, c)
}
