package sshlogin

import (
	"errors"
	"fmt"
	"net/url"
	"strings"
)

// The prefixes of the addresses of logins.
const (
	sshScheme  = "ssh://"
	execScheme = "exec:"
)

// IsAddress reports whether an address is reached by a login.
func IsAddress(addr string) bool { return strings.HasPrefix(addr, sshScheme) || IsExec(addr) }

// IsExec reports whether an address is reached by a command of the user's: see Way.Via.
func IsExec(addr string) bool { return strings.HasPrefix(addr, execScheme) }

// An Address is a parsed ssh://[USER@]HOST[:PORT]/PATH or exec:PATH.
type Address struct {
	Target        // zero for exec:
	Path   string // absolute, or relative to the home directory there
	name   string
}

// ErrEndsPath is the error for an address with a character that a URL's path cannot have.
var ErrEndsPath = errors.New("# and ? end the path of a URL; in a name, write them as %23 and %3F")

// Parse parses the address of a login. A path that starts with /~/, or after exec: with ~/, is in the remote home
// directory.
func Parse(addr string) (a Address, err error) {
	text, want := addr, "ssh://USER@HOST/PATH, such as ssh://me@example.net/~/shared"
	if path, ok := strings.CutPrefix(addr, execScheme); ok {
		want = "exec:/PATH or exec:~/PATH"
		if !strings.HasPrefix(path, "/") && !strings.HasPrefix(path, "~") {
			return a, fmt.Errorf("peer address %q: want %s", addr, want)
		}
		text = execScheme + "///" + strings.TrimLeft(path, "/")
	}
	u, err := url.Parse(text)
	if err != nil {
		return a, fmt.Errorf("peer address %q: %w", addr, errors.Unwrap(err))
	}
	a = Address{Target{u.User.Username(), u.Hostname(), u.Port()}, u.Path, addr}
	_, password := u.User.Password()
	switch {
	case a.Host == "" && !IsExec(addr) || strings.HasPrefix(a.Host, "-") || strings.HasPrefix(a.User, "-"):
		err = errors.New("no host")
	case password:
		err = errors.New("a password is not supported: use an SSH key or agent")
	case strings.ContainsAny(addr, "#?"):
		err = ErrEndsPath
	case strings.ContainsRune(a.Path, 0):
		err = errors.New("the path has a NUL")
	case strings.Trim(a.Path, "/") == "" || a.Path == "/~" || a.Path == "/~/":
		err = errors.New("no path")
	case strings.HasPrefix(a.Path, "/~//"):
		err = errors.New("a path that starts with ~// may be in the home directory or absolute")
	case strings.HasPrefix(a.Path, "/~") && !strings.HasPrefix(a.Path, "/~/"):
		err = errors.New("~NAME may be a user's home directory or a name; give the absolute path")
	}
	if err != nil {
		return a, fmt.Errorf("peer address %q: %w: want %s", addr, err, want)
	}
	a.Path = strings.TrimPrefix(a.Path, "/~/")
	return a, nil
}

// Check validates the address of a login.
func Check(addr string) error {
	_, err := Parse(addr)
	return err
}

// remotePath extends the PATH of a login, which is often short.
const remotePath = `PATH="$PATH:$HOME/.local/bin:$HOME/go/bin:$HOME/bin:/usr/local/bin:/usr/local/go/bin:/opt/homebrew/bin:/opt/local/bin"; `

// Script returns the command for a login shell that runs a script for sh, with the folder in $1 and args after it. The
// script must be one line without a single quote, so that every login shell passes it on unchanged.
func (a Address) Script(script string, args ...string) string {
	if IsExec(a.name) && !strings.HasPrefix(a.Path, "/") { // unlike ssh, the command may start anywhere
		script = "cd || exit; " + script
	}
	command := "exec sh -c '" + remotePath + script + "' sh"
	for _, arg := range append([]string{a.Path}, args...) {
		// Inside single quotes, csh still expands "!", and fish a backslash.
		command += " '" + strings.NewReplacer(`'`, `'\''`, `!`, `'\!'`, `\`, `'\\'`).Replace(arg) + "'"
	}
	return command
}
