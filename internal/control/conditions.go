package control

import (
	"fmt"
	"net/http"
	"strings"
)

// readConditions parses the preconditions of a PUT (RFC 9110, section 13). It refuses any that it cannot parse, because
// ignoring one could lose an update.
func readConditions(h http.Header, q *FilePut) error {
	if lines := h.Values("If-Match"); len(lines) > 0 {
		tags, err := parseTags("If-Match", lines)
		if err != nil {
			return err
		}
		q.Match = []string{}
		for _, t := range tags {
			if !t.weak { // a weak tag never matches in a strong comparison
				q.Match = append(q.Match, t.hash)
			}
		}
	} else if lines := h.Values("If-Unmodified-Since"); len(lines) > 0 {
		t, err := http.ParseTime(strings.Join(lines, ", "))
		if err != nil {
			return fmt.Errorf("If-Unmodified-Since %.100q: want the Last-Modified value of a GET: %w", lines, ErrBadArgument)
		}
		q.Since = t
	}
	if lines := h.Values("If-None-Match"); len(lines) > 0 {
		tags, err := parseTags("If-None-Match", lines)
		if err != nil {
			return err
		}
		for _, t := range tags {
			q.Absent = q.Absent || t.hash == "*"
			q.Except = append(q.Except, t.hash)
		}
	}
	return nil
}

// An entityTag names a content by its hash, or any by "*".
type entityTag struct {
	hash string
	weak bool
}

// parseTags parses header lines with comma-separated tags. The quotes around a hash are optional, because shells strip
// them.
func parseTags(name string, lines []string) (tags []entityTag, err error) {
	bad := fmt.Errorf("%s %.100q: want the ETag of a GET, or *: %w", name, lines, ErrBadArgument)
	for rest := strings.Join(lines, ","); ; {
		if rest = strings.TrimLeft(rest, ", \t"); rest == "" {
			break
		}
		var t entityTag
		if strings.HasPrefix(rest, `W/"`) {
			t.weak, rest = true, rest[2:]
		}
		ended := true
		if quoted, ok := strings.CutPrefix(rest, `"`); ok {
			t.hash, rest, ended = strings.Cut(quoted, `"`)
		} else {
			end := strings.IndexAny(rest+",", ", \t")
			t.hash, rest = rest[:end], rest[end:]
		}
		rest = strings.TrimLeft(rest, " \t")
		if !ended || rest != "" && rest[0] != ',' || strings.ContainsFunc(t.hash, func(r rune) bool { return r <= ' ' || r == '"' || r == 0x7f }) {
			return nil, bad
		}
		tags = append(tags, t)
	}
	if len(tags) == 0 {
		return nil, bad
	}
	return tags, nil
}
