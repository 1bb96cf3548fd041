package node

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"resonate/internal/control"
	"resonate/internal/network/members"
	"resonate/syncproto/sshconn"
)

// Before their session, the two sides of a login each send a line with the node's key. The key's comment has words.
// Unknown ones are ignored.

// greetingWord starts that line.
const greetingWord = "resonate-stdio-1 "

// The words of the comment.
const (
	establishedWord = "established" // see control.Login
	takesWord       = "takes"       // the sender understands disposableWord
	disposableWord  = "disposable=" // with the length of the patterns, which follow the line
)

const (
	maxGreeting    = 1024     // bounds that line, in bytes
	maxPatterns    = 1 << 20  // bounds the patterns
	maxLoginOutput = 64 << 10 // bounds what login scripts may print before it
)

func greeting(l control.Login) string {
	line, patterns := greetingWord+l.Key+" "+takesWord, ""
	if l.Established {
		line += " " + establishedWord
	}
	if l.Disposable {
		patterns = strings.Join(l.Patterns, "\n")
		line += " " + disposableWord + strconv.Itoa(len(patterns))
	}
	return line + "\n" + patterns
}

// isEstablished reports whether a node with a status has shared its folder. known counts the nodes that are or were
// members. The marker alone does not show that: it outlasts the node.
func isEstablished(st control.Status, known int) bool { return st.Folder.Shared && known > 1 }

// A peerGreeting is what the other side of a login sends first.
type peerGreeting struct {
	control.Login
	key     members.Key
	takes   bool          // see takesWord
	program string        // the path of resonate there; "" if the login did not print it
	rest    *bufio.Reader // has any data that was read beyond the greeting
}

var errCannotDispose = errors.New("resonate there is too old for -disposable: upgrade or remove it")

// greet exchanges the greetings. One for a disposable node waits for the other, which must understand it. next is
// sent right after this side's greeting.
func greet(ctx context.Context, conn io.ReadWriteCloser, own control.Login, next string) (g peerGreeting, err error) {
	ctx, cancel := context.WithTimeout(ctx, greetingTime)
	defer cancel()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if own.Disposable {
		if g, err = readGreeting(conn); err != nil || !g.takes {
			return g, cmp.Or(err, errCannotDispose)
		}
	}
	if _, err := io.WriteString(conn, greeting(own)+next); err != nil || own.Disposable {
		return g, err
	}
	return readGreeting(conn)
}

// findGreeting skips the output of login scripts, and returns the rest of the greeting's line, and the path
// that remoteProgram has printed.
func findGreeting(r *bufio.Reader) (text, program string, _ error) {
	var first string // the first line that is not blank
	for skipped := 0; skipped < maxLoginOutput; {
		line, err := r.ReadSlice('\n')
		if text, ok := strings.CutPrefix(string(line), greetingWord); ok && err == nil {
			return text, program, nil
		}
		if path, ok := strings.CutPrefix(string(line), programWord); ok {
			program = strings.TrimSpace(path)
		} else {
			first = cmp.Or(first, strings.TrimSpace(string(line)))
		}
		switch {
		case err == nil || errors.Is(err, bufio.ErrBufferFull):
			skipped += len(line)
		case first == "":
			return "", "", fmt.Errorf("no answer from the other side: %w", err)
		default:
			return "", "", fmt.Errorf("no answer from the other side, whose login printed %.60q: %w", first, err)
		}
	}
	return "", "", fmt.Errorf("the remote command is not resonate serve -stdio: its output starts with %.60q", first)
}

func readGreeting(r io.Reader) (g peerGreeting, err error) {
	g.rest = bufio.NewReaderSize(r, maxGreeting)
	var text string
	if text, g.program, err = findGreeting(g.rest); err != nil {
		return g, err
	}
	list, err := sshconn.ParseAuthorizedKeys([]byte(text))
	if err != nil {
		return g, err
	}
	words := strings.Fields(list[0].Comment)
	g.key, g.takes, g.Established = keyOf(list[0].Key), slices.Contains(words, takesWord), slices.Contains(words, establishedWord)
	g.Key = sshconn.AuthorizedKey(g.key)
	if _, length, ok := strings.Cut(list[0].Comment, disposableWord); ok {
		length, _, _ = strings.Cut(length, " ")
		n, err := strconv.Atoi(length)
		if err != nil || n < 0 || n > maxPatterns {
			return g, fmt.Errorf("ignore patterns of %q bytes: want at most %d", length, maxPatterns)
		}
		patterns := make([]byte, n)
		if _, err := io.ReadFull(g.rest, patterns); err != nil {
			return g, fmt.Errorf("read the ignore patterns: %w", err)
		}
		g.Disposable, g.Patterns = true, splitPatterns(patterns)
	}
	return g, nil
}

func splitPatterns(lines []byte) []string {
	return strings.FieldsFunc(string(lines), func(r rune) bool { return r == '\n' })
}
