package config

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"resonate/internal/network/sshlogin"
	"resonate/internal/node"
	"resonate/internal/ui/display"
	"resonate/internal/ui/locate"
)

// peerList is a flag value that may be repeated, or hold several addresses separated by commas or spaces. It stores
// each address in a form that has neither.
type peerList []string

func (a *peerList) String() string { return strings.Join(*a, ",") }

func (a *peerList) Set(s string) error {
	written, err := splitPeers(s)
	if err != nil {
		return err
	}
	for i, one := range written {
		addr, err := parsePeer(one)
		if i > 0 && hasPath(written[i-1]) && (err != nil || numericHost.MatchString(one)) {
			return fmt.Errorf("%q after the comma is no address; if it is part of the path, use a URL with %%2C for the comma", one)
		}
		if err != nil {
			if strings.ContainsAny(one, ".:") { // a single word may be meant as a directory
				one = WithPort(one)
			}
			addr, err = parsePeer(one)
		}
		if err != nil {
			return err
		}
		*a = append(*a, addr)
	}
	return nil
}

// TakeOperands sets the folder and a peer from the operands of a command, which may name both as for rsync, in either
// order. It returns the other operands.
func (s *Settings) TakeOperands(operands []string) (rest []string, err error) {
	if i := slices.IndexFunc(operands, isRemote); i >= 0 && (len(operands) == 2 && s.Dir == "" || len(operands) == 1 && s.Dir != "") {
		addr := operands[i]
		if m := scpAddress.FindStringSubmatch(addr); !node.IsLogin(addr) && !strings.ContainsAny(m[3][:1], "/~") {
			addr = strings.TrimSuffix(addr, m[3]) + "~/" + m[3]
		}
		if addr, err = parsePeer(addr); err == nil {
			err = s.Flags.Set("peer", strings.ReplaceAll(addr, ",", "%2C"))
		}
		if err != nil {
			return nil, fmt.Errorf("invalid peer %s: %w", display.Name(operands[i]), err)
		}
		operands = slices.Concat(operands[:i], operands[i+1:])
	}
	if len(operands) == 1 && s.Dir == "" {
		s.Dir, operands = operands[0], nil
	}
	return operands, nil
}

// TakeDirectories sets the folder and a local peer from two operands that are both paths, as for Unison. It returns the
// operands otherwise. A single word must be a directory already, since it may be meant as the name of a machine.
func (s *Settings) TakeDirectories(operands []string) (rest []string, err error) {
	if len(operands) != 2 || s.Dir != "" {
		return operands, nil
	}
	other := operands[1]
	if !isLocal(other) {
		if locate.CheckDirectory(other) != nil && !strings.Contains(filepath.ToSlash(other), "/") {
			return nil, fmt.Errorf("there is no directory %s: write ./%[1]s to create it, or name a machine with -peer",
				display.Name(other))
		}
		other = "./" + other
	}
	addr, err := localURL(other)
	if err == nil {
		err = s.Flags.Set("peer", strings.ReplaceAll(addr, ",", "%2C"))
	}
	if err != nil {
		return nil, fmt.Errorf("invalid peer %s: %w", display.Name(operands[1]), err)
	}
	s.Dir = operands[0]
	return nil, nil
}

// isRemote reports whether an operand names a folder on another machine. HOST:PORT does not.
func isRemote(operand string) bool {
	m := scpAddress.FindStringSubmatch(operand)
	return m != nil && !isLocal(operand) && filepath.VolumeName(operand) == "" && (m[1] != "" || !isNumber(m[3]))
}

// splitPeers splits a list of addresses at commas and spaces. After a path, a word without a colon cannot be another
// address, so it continues the path. A word with a colon is refused, unless it is evidently an address.
func splitPeers(list string) (peers []string, err error) {
	for part := range strings.SplitSeq(list, ",") {
		inPath := false
		for word := range strings.SplitSeq(strings.Trim(part, " "), " ") {
			switch {
			case inPath && !strings.Contains(word, ":"):
				peers[len(peers)-1] += " " + word
			case inPath && !isEvidentAddress(word):
				return nil, fmt.Errorf("%q may be another address or the end of the path: "+
					"put a comma between addresses, or use a URL with %%20 for the space", word)
			case word != "":
				if inPath {
					peers[len(peers)-1] = strings.TrimRight(peers[len(peers)-1], " ")
				}
				peers, inPath = append(peers, word), hasPath(word)
			}
		}
	}
	return peers, nil
}

var (
	// scpAddress matches [USER@]HOST:PATH. An IPv6 host is in brackets.
	scpAddress = regexp.MustCompile(`^(?:([^/:]+)@)?(\[[^]]+\]|[^@/:[]+):(.+)$`)
	// numericHost matches a time of day and the like.
	numericHost = regexp.MustCompile(`^[0-9]+:`)
)

// hasPath reports whether an address names a folder. "me@host:2024" does too, if a further word follows.
func hasPath(addr string) bool {
	m := scpAddress.FindStringSubmatch(addr)
	return node.IsLogin(addr) || isLocal(addr) || m != nil && (m[1] != "" || m[3][0] == '/' || m[3][0] == '~')
}

// usualPorts is how many ports from the default on are taken to be resonate's: each folder of a machine has the next.
const usualPorts = 100

// isEvidentAddress reports whether a word with a colon is too much like an address to be the end of a folder's name, as
// in "call 10:30" or "budget year:2024".
func isEvidentAddress(word string) bool {
	if _, err := netip.ParseAddrPort(word); err == nil || hasPath(word) {
		return true
	}
	host, text, _ := net.SplitHostPort(word)
	port, _ := strconv.Atoi(text)
	return host == "localhost" || port >= defaultPort && port < defaultPort+usualPorts
}

// parsePeer validates one address, and returns it as HOST:PORT or as a URL.
func parsePeer(addr string) (_ string, err error) {
	m := scpAddress.FindStringSubmatch(addr)
	switch {
	case isLocal(addr):
		return localURL(addr)
	case m == nil && strings.Contains(addr, "/") && !strings.Contains(addr, ":"):
		return "", fmt.Errorf("a local folder starts with /, ./ or ~/, such as ./%s", addr)
	case node.IsLogin(addr):
		addr = strings.ReplaceAll(addr, " ", "%20")
	case m == nil, strings.HasPrefix(m[3], "//"), m[1] == "" && isNumber(m[3]): // with //, a URL of another scheme
		return addr, CheckAddress(addr)
	default:
		if addr, err = sshURL(m[1], m[2], m[3]); err != nil {
			return "", err
		}
	}
	return addr, sshlogin.Check(addr)
}

// hasRelativePeer reports whether a list of addresses has a path that starts at the working directory.
func hasRelativePeer(list string) bool {
	peers, _ := splitPeers(list) // Set reports the error
	return slices.ContainsFunc(peers, isRelative)
}

// isRelative reports whether an address is a path that starts at the working directory.
func isRelative(addr string) bool {
	first, _, _ := strings.Cut(filepath.ToSlash(addr), "/")
	return first == "." || first == ".."
}

// isLocal reports whether an address names a folder on this machine.
func isLocal(addr string) bool {
	return node.IsLocal(addr) || filepath.IsAbs(addr) || strings.HasPrefix(filepath.ToSlash(addr), "~/") || isRelative(addr)
}

// localURL converts such an address to a file:// URL.
func localURL(addr string) (dir string, err error) {
	switch {
	case node.IsLocal(addr):
		dir, err = node.LocalPath(addr)
	case addr[0] == '~':
		dir, err = os.UserHomeDir()
		dir += addr[1:]
	default:
		dir, err = locate.Abs(addr)
	}
	if err != nil {
		return "", err
	}
	addr = node.LocalAddress(dir)
	_, err = node.LocalPath(addr)
	return addr, err
}

func isNumber(text string) bool { return strings.Trim(text, "0123456789") == "" }

// sshURL converts an address in scp's syntax to an ssh:// URL. It refuses one that may be a mistyped HOST:PORT.
func sshURL(user, host, path string) (string, error) {
	u := url.URL{Scheme: "ssh", Host: host, Path: path}
	switch {
	case strings.Trim(path, "/~.") == "":
		return "", errors.New("the path is a whole home or root directory; name a folder in it, as in USER@HOST:shared")
	case path[0] == '/':
	case path[0] == '~':
		u.Path = "/" + path
	case user == "":
		return "", fmt.Errorf("port %q is not a number from 1 to 65535; for a folder over ssh, write %s:~/%s", path, host, path)
	case isNumber(path):
		return "", fmt.Errorf("%s may be a port or a folder; write %s:%[1]s for the port, or %[3]s@%[2]s:~/%[1]s for the folder", path, host, user)
	default:
		u.Path = "/~/" + path
	}
	if user != "" {
		u.User = url.User(user)
	}
	return u.String(), nil
}
