package web

import (
	"errors"
	"mime"
	"net/http"
	"path"
	"strings"
	"time"
	"unicode"

	"resonate/internal/control"
)

// downloadTime is how long a browser has to begin a download.
const downloadTime = time.Minute

// A download is a file that the browser is about to save. The browser streams it to disk by itself, and cannot send
// the page's token then. So the page first gets an address that works once.
type download struct {
	folder string // its key
	source source
	until  time.Time
}

// offerDownload returns the address of a source. It reads the start, because the page cannot show a later failure.
func (s *Server) offerDownload(r *http.Request, client *control.Client) (any, error) {
	from, err := sourceOf(r)
	if err == nil {
		_, _, err = from.head(r.Context(), client, 1)
	}
	if err != nil {
		return nil, err
	}
	ticket := s.downloads.issue(download{r.PathValue("folder"), from, time.Now().Add(downloadTime)})
	return map[string]string{"url": "/download/" + ticket}, nil
}

// download sends a file of any size as an attachment, which a browser never renders.
func (s *Server) download(w http.ResponseWriter, r *http.Request) {
	d, ok := s.downloads.redeem(r.PathValue("ticket"))
	if !ok || time.Now().After(d.until) {
		refuse(w, http.StatusForbidden, errors.New("this download has expired: start it again on the page"))
		return
	}
	client, err := s.dialFolder(r.Context(), d.folder)
	if err != nil {
		refuse(w, http.StatusBadGateway, err)
		return
	}
	defer client.Close()
	h := w.Header()
	h.Set("Content-Type", "application/octet-stream")
	h.Set("Content-Disposition", attachment(d.source.Path))
	h.Set("Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'; sandbox allow-downloads")
	_ = http.NewResponseController(w).Flush() // so that even a short file has no length, and a failure shows
	if d.source.copyTo(r.Context(), client, w) != nil {
		panic(http.ErrAbortHandler) // the browser must not take a part for the file
	}
}

// attachment returns the Content-Disposition of a file. It replaces the characters with which a name can hide its type.
func attachment(file string) string {
	name := strings.Map(func(c rune) rune {
		if unicode.In(c, unicode.Cc, unicode.Bidi_Control) || c == unicode.ReplacementChar || c == '\\' {
			return '_'
		}
		return c
	}, path.Base(file))
	return mime.FormatMediaType("attachment", map[string]string{"filename": name})
}
