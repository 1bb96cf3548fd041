package config

import (
	"errors"
	"flag"
	"fmt"
	"math"
	"net"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode"

	"resonate/internal/control"
	"resonate/internal/network/relay"
	"resonate/internal/node"
	"resonate/internal/ui/display"
	"resonate/internal/ui/patterns"
)

// AddToPort returns the address with its port raised by n. Port 0, which means any free port, stays 0.
func (a HTTPAddress) AddToPort(n int) (address string, free bool) {
	colon := strings.LastIndexByte(string(a), ':')
	port, err := strconv.Atoi(string(a[colon+1:]))
	if err != nil || port == 0 {
		return string(a), port == 0
	}
	return string(a[:colon+1]) + strconv.Itoa(port+n), false
}

// Duration is a flag value in Go's duration syntax, with optional leading days: 7d, 1.5d or 1d12h.
type Duration time.Duration

func (d *Duration) String() string { return display.Duration(time.Duration(*d)) }

func (d *Duration) Set(s string) error {
	v, err := parseDuration(s)
	if err == nil && v < 0 {
		err = errors.New("it must not be negative")
	}
	*d = Duration(v)
	return err
}

func parseDuration(s string) (time.Duration, error) {
	days, rest, found := strings.Cut(s, "d")
	if !found {
		days, rest = "0", s
	}
	n, err := strconv.ParseFloat(days, 64)
	if err != nil || !(n >= 0 && n <= math.MaxInt64/float64(display.Day)/2) {
		return 0, errors.New("want a duration such as 90s, 2h30m or 7d")
	}
	total := time.Duration(n * float64(display.Day))
	if found && rest == "" {
		return total, nil
	}
	d, err := time.ParseDuration(rest)
	if err != nil {
		return 0, errors.New("want a duration such as 90s, 2h30m or 7d")
	}
	return total + d, nil
}

// sessionLength is a flag value: how long a node may be silent before it loses its locks. Below the minimum, every
// short stall would lose them. Above the maximum, the locks of a crashed machine would seem stuck.
type sessionLength Duration

const (
	leastSession = 5 * time.Second
	mostSession  = 10 * time.Minute
)

func (l *sessionLength) String() string { return (*Duration)(l).String() }

func (l *sessionLength) Set(s string) error {
	d, err := parseDuration(s)
	if err == nil && (d < leastSession || d > mostSession) {
		err = fmt.Errorf("want from %s to %s, such as 30s", display.Duration(leastSession), display.Duration(mostSession))
	}
	*l = sessionLength(d)
	return err
}

// scanInterval is a flag value: a duration, or "off", which is negative.
type scanInterval Duration

// leastScanInterval keeps the daemon from scanning without a pause.
const leastScanInterval = 10 * time.Second

func (i *scanInterval) String() string {
	if *i < 0 {
		return "off"
	}
	return (*Duration)(i).String()
}

func (i *scanInterval) Set(s string) error {
	if s == "off" {
		*i = -1
		return nil
	}
	d, err := parseDuration(s)
	if err != nil || d < leastScanInterval {
		return fmt.Errorf("want a time of at least %s, such as 1h or 1d; or off", display.Duration(leastScanInterval))
	}
	*i = scanInterval(d)
	return nil
}

// size is a flag value in bytes: a number with an optional unit, KiB to TiB (powers of 1024) or kB to TB.
type size int64

var units = []struct {
	name  string
	bytes float64
}{
	{"KiB", 1 << 10}, {"MiB", 1 << 20}, {"GiB", 1 << 30}, {"TiB", 1 << 40},
	{"kB", 1e3}, {"KB", 1e3}, {"MB", 1e6}, {"GB", 1e9}, {"TB", 1e12},
	{"B", 1}, {"K", 1 << 10}, {"M", 1 << 20}, {"G", 1 << 30}, {"T", 1 << 40}, {"", 1},
}

// String uses the largest unit in which the size is a whole number, so that Set reads it back exactly.
func (s *size) String() string {
	best := strconv.FormatInt(int64(*s), 10)
	most := 1.0
	for _, u := range units {
		if n := float64(*s) / u.bytes; n >= 1 && n == math.Trunc(n) && u.bytes > most && n*u.bytes < 1<<53 {
			best, most = strconv.FormatFloat(n, 'f', -1, 64)+u.name, u.bytes
		}
	}
	return best
}

func (s *size) Set(text string) error {
	for _, u := range units {
		number, ok := strings.CutSuffix(text, u.name)
		if !ok {
			continue
		}
		n, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
		if err != nil || !(n >= 0 && n*u.bytes < math.MaxInt64) {
			break
		}
		*s = size(n * u.bytes)
		return nil
	}
	return errors.New("want a size such as 500MB or 10GiB")
}

// rate is a flag value in bytes per second: a size, which may end in /s.
type rate size

func (r *rate) String() string { return (*size)(r).String() }

func (r *rate) Set(text string) error {
	if (*size)(r).Set(strings.TrimSpace(strings.TrimSuffix(strings.TrimSpace(text), "/s"))) != nil {
		return errors.New("want a size per second such as 500kB or 2 MB/s; a number without a unit counts bytes")
	}
	return nil
}

// burst is a flag value, FILES/SHARE% or "off". Changes are held if they delete or rewrite more than FILES files and
// more than SHARE of the folder.
type burst struct {
	Files int
	Share float64 // 0 to 1
	Off   bool
}

func (b *burst) String() string {
	if b.Off {
		return "off"
	}
	return fmt.Sprintf("%d/%s%%", b.Files, strconv.FormatFloat(b.Share*100, 'f', -1, 64))
}

func (b *burst) Set(s string) error {
	if s == "off" {
		*b = burst{Off: true}
		return nil
	}
	files, share, ok := strings.Cut(s, "/")
	percent, isPercent := strings.CutSuffix(share, "%")
	n, err := strconv.Atoi(files)
	p, err2 := strconv.ParseFloat(percent, 64)
	if !ok || !isPercent || err != nil || err2 != nil || n < 0 || !(p >= 0 && p <= 100) {
		return errors.New("want FILES/SHARE%, such as 100/50%, or off")
	}
	*b = burst{Files: n, Share: p / 100}
	return nil
}

// Port is a flag value: a TCP port.
type Port int

func (p *Port) String() string { return strconv.Itoa(int(*p)) }

func (p *Port) Set(s string) error {
	n, err := strconv.Atoi(s)
	if err != nil || n < 0 || n > 65535 {
		return errors.New("want a number from 0 to 65535")
	}
	*p = Port(n)
	return nil
}

// ListenAddress is a flag value: an address or a name of this machine, without brackets.
type ListenAddress string

// listenAuto lets the node choose between loopback and all addresses.
const listenAuto = "auto"

// Host returns the address, or "" to let the node choose.
func (a ListenAddress) Host() string {
	if a == listenAuto {
		return ""
	}
	return string(a)
}

func (a *ListenAddress) String() string { return string(*a) }

func (a *ListenAddress) Set(s string) error {
	s = strings.TrimSuffix(strings.TrimPrefix(s, "["), "]")
	if host, port, err := net.SplitHostPort(s); err == nil && net.ParseIP(s) == nil {
		return fmt.Errorf("set the port separately: -listen %s -port %s", host, port)
	}
	if s == "" || strings.ContainsAny(s, "/ \t") {
		return errors.New("want an address, such as 127.0.0.1, or 0.0.0.0 for all")
	}
	*a = ListenAddress(s)
	return nil
}

// HTTPAddress is a flag value: the address of the HTTP API, in the form that control.ListenHTTP accepts.
type HTTPAddress string

func (a *HTTPAddress) String() string { return string(*a) }

func (a *HTTPAddress) Set(s string) error {
	*a = HTTPAddress(s)
	return control.CheckHTTPAddress(s)
}

// hostName matches a name that is not just a number, which may be meant as a port.
var hostName = regexp.MustCompile(`^(\w[\w.-]*)?[a-zA-Z][\w.-]*$`)

// WithPort adds the default port to a host name or IP address. It returns anything else as it is.
func WithPort(address string) string {
	host := strings.TrimSuffix(strings.TrimPrefix(address, "["), "]")
	_, err := netip.ParseAddr(host)
	unclear := host == address && strings.Contains(host, ":") // as in ::1:7373
	if err == nil && !unclear || hostName.MatchString(address) {
		return net.JoinHostPort(host, strconv.Itoa(defaultPort))
	}
	return address
}

// CheckAddress validates a peer's HOST:PORT.
func CheckAddress(s string) error {
	host, port, err := net.SplitHostPort(s)
	switch {
	case err != nil && s != "" && isNumber(s):
		return fmt.Errorf("the host is missing; want HOST:PORT, such as localhost:%s", s)
	case err != nil && !strings.Contains(s, ":"):
		return fmt.Errorf("the port is missing; want HOST:PORT, such as %s:%d", s, defaultPort)
	case err != nil:
		return errors.New("want HOST:PORT, with an IPv6 host in brackets, such as [::1]:7373")
	case host == "":
		return errors.New("the host is missing; want HOST:PORT, such as localhost:7373")
	case strings.ContainsAny(host, "@/ \t"):
		return errors.New("want HOST:PORT with a plain host name or IP address; -peer also takes USER@HOST:PATH")
	}
	if n, err := strconv.Atoi(port); err != nil || n < 1 || n > 65535 {
		return fmt.Errorf("port %q is not a number from 1 to 65535", port)
	}
	return nil
}

// fileMode and dirMode are flag values in octal. Zero, written as "", stands for the sender's mode.
type (
	fileMode uint32
	dirMode  uint32
)

func (m *fileMode) String() string { return formatMode(uint32(*m)) }
func (m *dirMode) String() string  { return formatMode(uint32(*m)) }

func (m *fileMode) Set(s string) error { return setMode((*uint32)(m), s, 0o600, 0o666) }
func (m *dirMode) Set(s string) error  { return setMode((*uint32)(m), s, 0o700, 0o2777) }

func formatMode(mode uint32) string {
	if mode == 0 {
		return ""
	}
	return fmt.Sprintf("%04o", mode)
}

// setMode parses a mode that has all bits of least, and none besides those of most.
func setMode(mode *uint32, s string, least, most uint64) error {
	n, err := strconv.ParseUint(s, 8, 32)
	if s != "" && (err != nil || n&least != least || n&^most != 0) {
		return fmt.Errorf("want an octal mode with at least the bits %04o, and at most %04o", least, most)
	}
	*mode = uint32(n)
	return nil
}

// ParseTime parses RFC 3339, a date and time in now's zone, or a duration before now. It returns the zero time for "".
func ParseTime(s string, now time.Time) (time.Time, error) {
	if s == "" {
		return time.Time{}, nil
	}
	if t, err := time.Parse(time.RFC3339Nano, s); err == nil {
		return t, nil
	}
	for _, layout := range []string{time.DateTime, "2006-01-02 15:04", time.DateOnly} {
		if t, err := time.ParseInLocation(layout, s, now.Location()); err == nil {
			return t, nil
		}
	}
	if t, ok := parseRecent(s, now); ok {
		return t, nil
	}
	if d, err := parseDuration(s); err == nil && d >= 0 {
		return now.Add(-d), nil
	}
	return time.Time{}, errors.New("want a time such as 2026-01-02T15:04:05Z, \"2026-01-02 15:04\", 14:30, yesterday, or 2h for two hours ago")
}

// parseRecent parses "14:30", the last time that the clock showed that; "yesterday", at the time of now; and both.
func parseRecent(s string, now time.Time) (time.Time, bool) {
	clock, yesterday := strings.CutPrefix(s, "yesterday")
	if clock == "" {
		return now.AddDate(0, 0, -1), yesterday
	}
	for _, layout := range []string{"15:04", time.TimeOnly} {
		if c, err := time.Parse(layout, strings.TrimSpace(clock)); err == nil {
			t := time.Date(now.Year(), now.Month(), now.Day(), c.Hour(), c.Minute(), c.Second(), c.Nanosecond(), now.Location())
			if yesterday || t.After(now) {
				t = t.AddDate(0, 0, -1)
			}
			return t, true
		}
	}
	return time.Time{}, false
}

// siteName is a flag value: the name of a site.
type siteName string

func (s *siteName) String() string { return string(*s) }

// maxSite is the maximum length of a site's name, in bytes.
const maxSite = 64

func (s *siteName) Set(name string) error {
	odd := func(r rune) bool { return !unicode.IsGraphic(r) || unicode.IsSpace(r) || r == unicode.ReplacementChar }
	if len(name) > maxSite || strings.ContainsFunc(name, odd) {
		return fmt.Errorf("want a name without spaces, of at most %d bytes", maxSite)
	}
	if name == "" {
		return errors.New("want a name, such as berlin")
	}
	*s = siteName(name)
	return nil
}

// patternList is a flag value that may be repeated: ignore patterns, or paths.
type patternList []string

func (l *patternList) String() string { return strings.Join(*l, ",") }

func (l *patternList) Set(s string) error {
	if patterns.Check(s) != nil {
		return errors.New("the pattern cannot match any path")
	}
	*l = append(*l, s)
	return nil
}

// RelayAddress is a flag value: the address of a relay, or node.RelayOff.
type RelayAddress string

func (a *RelayAddress) String() string { return string(*a) }

func (a *RelayAddress) Set(text string) error {
	if text != node.RelayOff {
		if _, err := relay.ParseAddress(text); err != nil {
			return err
		}
	}
	*a = RelayAddress(text)
	return nil
}

// RelayInFile reports whether the relay is set by the configuration file.
func (s *Settings) RelayInFile() bool { return s.from["relay"].from == fromFile }

// CheckJoinAddress validates an address that resonate invite has printed: HOST:PORT, or that of a relay.
func CheckJoinAddress(text string) error {
	if relay.IsAddress(text) {
		_, err := relay.ParseAddress(text)
		return err
	}
	return CheckAddress(text)
}

// JoinAddresses parses the addresses of an invitation, which commas separate.
func JoinAddresses(list string) (addresses []string, _ error) {
	for address := range strings.SplitSeq(list, ",") {
		address = WithPort(strings.TrimSpace(address))
		if err := CheckJoinAddress(address); err != nil {
			return nil, fmt.Errorf("address %s: %w", display.Name(address), err)
		}
		addresses = append(addresses, address)
	}
	return addresses, nil
}

// SizeVar defines a flag for a number of bytes, such as 10MiB.
func SizeVar(set *flag.FlagSet, p *int64, name, usage string) { set.Var((*size)(p), name, usage) }
