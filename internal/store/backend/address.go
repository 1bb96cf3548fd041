package backend

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// A Kind is a kind of backend.
type Kind int

// The kinds of backends.
const (
	Directory Kind = iota
	SFTP
	S3
)

const addressForms = "use a directory, sftp://USER@HOST/PATH or s3://HOST/BUCKET/PREFIX"

// S3Form says how the address of a bucket is written. Amazon's own tools leave the host out.
const S3Form = "write s3://HOST/BUCKET/PREFIX, with the provider's host first; Amazon's is s3.REGION.amazonaws.com"

// bucketInHost is the parameter of an S3 address whose whole path is the prefix.
const bucketInHost = "bucket-in-host"

// An Address says where a store is. It holds no secret.
type Address struct {
	Kind       Kind
	User       string // SFTP; may be empty
	Host, Port string // SFTP and S3; the port may be empty
	Bucket     string // S3; empty if the host stands for the bucket
	Region     string // S3; empty if the service is to be asked
	// Path is absolute for a directory. For SFTP it is absolute, or relative to the home directory. For S3 it is the
	// prefix, without a slash at either end, and may be empty.
	Path      string
	PlainHTTP bool // S3 without TLS
}

// ParseAddress reads the address of a store:
//
//	DIRECTORY
//	sftp://[USER@]HOST[:PORT]/PATH            a PATH that begins with ~/ is in the home directory
//	s3://HOST[:PORT]/BUCKET[/PREFIX][?region=REGION]
//	s3://HOST[:PORT]/PREFIX?bucket-in-host[&region=REGION]
//	s3+http://...                             the same without TLS
//
// Its errors do not repeat the text, which may have a password in it.
func ParseAddress(text string) (Address, error) {
	if text == "" || !printable(text) {
		return Address{}, errors.New("the store's address is empty or has control characters: " + addressForms)
	}
	if !strings.Contains(text, "://") {
		return directoryAddress(text)
	}
	u, err := url.Parse(text)
	if err != nil || u.Fragment != "" || !printable(u.Path) || strings.Contains(u.Path+"/", "/../") {
		return Address{}, errors.New("the store's address is malformed: " + addressForms)
	}
	a := Address{Host: u.Hostname(), Port: u.Port(), PlainHTTP: u.Scheme == "s3+http"}
	switch u.Scheme {
	case "sftp":
		err = a.setSFTP(u)
	case "s3", "s3+http":
		err = a.setS3(u)
	default:
		err = errors.New("this kind of store is not supported: " + addressForms)
	}
	if err == nil {
		err = a.checkServer()
	}
	if err != nil {
		return Address{}, err
	}
	return a, nil
}

func printable(text string) bool {
	return utf8.ValidString(text) && !strings.ContainsFunc(text, unicode.IsControl)
}

func directoryAddress(text string) (Address, error) {
	// HOST:PATH, as scp and rclone have it, must not become a directory of that name. C:\ is a drive.
	if first, _, _ := strings.Cut(filepath.ToSlash(text), "/"); strings.Contains(first, ":") && !filepath.IsAbs(text) {
		return Address{}, errors.New("the store's address is malformed: " + addressForms)
	}
	if rest, ok := strings.CutPrefix(filepath.ToSlash(text), "~/"); ok { // no shell has expanded what the page sends
		home, err := os.UserHomeDir()
		return Address{Path: filepath.Join(home, rest)}, err
	}
	dir, err := filepath.Abs(text)
	return Address{Path: dir}, err
}

func (a *Address) setSFTP(u *url.URL) error {
	a.Kind, a.User, a.Path = SFTP, u.User.Username(), path.Clean(u.Path)
	if _, has := u.User.Password(); has {
		return errors.New("the store's address must not have a password: let ssh log in with a key")
	}
	if a.User != "" && !PlainWord(strings.ReplaceAll(a.User, "@", "a")) {
		return errors.New("the user in the store's address may have only letters, digits and . _ - @")
	}
	if u.Path == "" || u.RawQuery != "" {
		return errors.New("the store's address needs a path, and no query: sftp://USER@HOST/PATH or sftp://USER@HOST/~/PATH")
	}
	if a.Path == "/~" || strings.HasPrefix(a.Path, "/~/") {
		a.Path = path.Clean("." + a.Path[len("/~"):])
	}
	return nil
}

func (a *Address) setS3(u *url.URL) error {
	if u.User != nil {
		return errors.New("the store's address must not have keys in it: resonate asks for them")
	}
	a.Kind = S3
	a.Bucket, a.Path, _ = strings.Cut(strings.TrimPrefix(path.Clean("/"+u.Path), "/"), "/")
	inHost := a.Bucket == "" && strings.Contains(a.Host, ".")
	for parameter := range strings.SplitSeq(u.RawQuery, "&") {
		switch region, isRegion := strings.CutPrefix(parameter, "region="); {
		case isRegion && PlainWord(region):
			a.Region = region
		case parameter == bucketInHost:
			inHost = true
		case parameter != "":
			return errors.New("the only parameters of an S3 address are region=REGION and " + bucketInHost)
		}
	}
	if inHost {
		*a = a.WithBucketInHost()
	} else if !PlainWord(a.Bucket) {
		return errors.New("the store's address needs the service's host and a bucket: " + S3Form)
	}
	return nil
}

// WithBucketInHost returns the other meaning of an S3 address: the host stands for the bucket, and the whole path is
// the prefix. Objects have the same URLs in both, but listings have not.
func (a Address) WithBucketInHost() Address {
	a.Bucket, a.Path = "", path.Join(a.Bucket, a.Path)
	return a
}

// checkServer checks the host and the port. Neither can then pass for an option of ssh, or mean anything to a shell.
func (a *Address) checkServer() error {
	if !PlainWord(a.Host) && net.ParseIP(a.Host) == nil {
		return errors.New("the store's address has no valid host: " + addressForms)
	}
	if port, err := strconv.ParseUint(a.Port, 10, 16); a.Port != "" && (err != nil || port == 0) {
		return errors.New("the port in the store's address must be from 1 to 65535")
	}
	return nil
}

// PlainWord reports whether s can be a host, a bucket or a region: letters, digits and _, and after the first also
// dots and dashes.
func PlainWord(s string) bool {
	ok, _ := regexp.MatchString(`^\w[\w.-]*$`, s)
	return ok
}

// Server returns the host, and the port if there is one, as a URL has them.
func (a Address) Server() string { return strings.TrimSuffix(net.JoinHostPort(a.Host, a.Port), ":") }

// String returns the address as ParseAddress reads it.
func (a Address) String() string {
	u := url.URL{Host: a.Server()}
	switch a.Kind {
	case Directory:
		return a.Path
	case SFTP:
		if u.Scheme, u.Path = "sftp", a.Path; !path.IsAbs(a.Path) {
			u.Path = path.Join("/~", a.Path)
		}
		if a.User != "" {
			u.User = url.User(a.User)
		}
	case S3:
		if u.Scheme, u.Path = "s3", path.Join("/", a.Bucket, a.Path); a.PlainHTTP {
			u.Scheme = "s3+http"
		}
		var parameters []string
		if a.Bucket == "" {
			parameters = append(parameters, bucketInHost)
		}
		if a.Region != "" {
			parameters = append(parameters, "region="+a.Region)
		}
		u.RawQuery = strings.Join(parameters, "&")
	}
	return u.String()
}

// Credentials are the keys for an S3 service. Packages fmt and slog do not print them.
type Credentials struct{ AccessKey, SecretKey string }

// Format implements fmt.Formatter.
func (Credentials) Format(f fmt.State, _ rune) { io.WriteString(f, "(hidden)") }

// LogValue implements slog.LogValuer.
func (c Credentials) LogValue() slog.Value { return slog.StringValue(fmt.Sprint(c)) }
