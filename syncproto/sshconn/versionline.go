package sshconn

import (
	"bytes"
	"encoding/hex"
	"io"
	"net"
	"strings"
)

// The comments of the SSH version lines (RFC 4253 section 4.2), which the key exchange signs.
const (
	toWord        = "to="       // the client's: precedes the Tag of the node that it wants
	forwardedWord = "forwarded" // the server's: another process passes the connection's bytes on
)

// A Tag names a node to a port that several nodes share. It is the start of the node's ID, as in an invitation code.
// The zero Tag names none.
type Tag [10]byte

// Tag returns the start of the ID.
func (id NodeID) Tag() Tag { return Tag(id[:]) }

// String returns the tag in hexadecimal.
func (t Tag) String() string { return hex.EncodeToString(t[:]) }

// clientVersion returns the version line of a client that wants the node to.
func clientVersion(to Tag) string {
	if to == (Tag{}) {
		return softwareVersion
	}
	return softwareVersion + " " + toWord + to.String()
}

// EarlyVersion is the version line of a client that names no node. An Address.Dial that talks to the peer anyway can
// send it with its own last words, which saves a round trip. It then returns AfterEarlyVersion of its connection.
const EarlyVersion = softwareVersion + "\r\n"

// AfterEarlyVersion marks a connection on which EarlyVersion was sent.
func AfterEarlyVersion(conn net.Conn) net.Conn { return &earlyConn{conn, len(EarlyVersion)} }

// An earlyConn drops the version line that the SSH library writes.
type earlyConn struct {
	net.Conn
	skip int // bytes; it is 0 before writes become concurrent
}

func (c *earlyConn) Write(p []byte) (int, error) {
	skipped := min(c.skip, len(p))
	if skipped > 0 {
		if c.skip -= skipped; skipped == len(p) {
			return skipped, nil
		}
	}
	n, err := c.Conn.Write(p[skipped:])
	return skipped + n, err
}

// wantedBy returns the node that a client names in its first bytes. It ignores unknown words.
func wantedBy(first []byte) (to Tag) {
	line, _, whole := bytes.Cut(first, []byte("\n"))
	comments, ours := strings.CutPrefix(string(line), softwareVersion+" ")
	if !whole || !ours {
		return Tag{}
	}
	for word := range strings.FieldsSeq(comments) {
		text, named := strings.CutPrefix(word, toWord)
		if b, err := hex.DecodeString(text); named && err == nil && len(b) == len(to) {
			return Tag(b)
		}
	}
	return Tag{}
}

// readFirst reads until it has a whole line, versionBuffer bytes or an error. It may read beyond the line.
func readFirst(r io.Reader) []byte {
	first := make([]byte, 0, versionBuffer)
	for len(first) < cap(first) && !bytes.Contains(first, []byte("\n")) {
		n, err := r.Read(first[len(first):cap(first)])
		if first = first[:len(first)+n]; err != nil {
			break
		}
	}
	return first
}

// isForwarded reports whether a server's version line says that the connection is forwarded.
func isForwarded(version []byte) bool {
	return bytes.Contains(version, []byte(" "+forwardedWord))
}
