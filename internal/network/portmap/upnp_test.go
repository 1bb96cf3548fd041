package portmap

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"testing"
)

var loopbackRouter = router{addr: netip.MustParseAddr("127.0.0.1"), local: netip.MustParseAddr("127.0.0.1")}

// serve starts a router, and returns the address of its description. The handler answers all other requests with the
// body of a SOAP message. The description names another host.
func serve(t *testing.T, padding int, handle func(action, request string) string) *url.URL {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/moved":
			http.Redirect(w, r, "/root.xml", http.StatusFound)
		case "/root.xml":
			fmt.Fprintf(w, `<root>%s<device><serviceList><service><serviceType>%s</serviceType>`+
				`<controlURL>http://%s/control</controlURL></service></serviceList></device></root>`,
				strings.Repeat(" ", padding),
				"urn:schemas-upnp-org:service:WANIPConnection:1", strings.Replace(r.Host, "127.0.0.1", "127.0.0.2", 1))
		default:
			_, action, _ := strings.Cut(strings.Trim(r.Header.Get("SOAPACTION"), `"`), "#")
			body := "<r><NewExternalIPAddress>203.0.113.7</NewExternalIPAddress></r>"
			if request, _ := io.ReadAll(r.Body); action != "GetExternalIPAddress" {
				body = handle(action, string(request))
			}
			fmt.Fprintf(w, `<Envelope xmlns="http://schemas.xmlsoap.org/soap/envelope/"><Body>%s</Body></Envelope>`,
				body)
		}
	}))
	t.Cleanup(server.Close)
	location, err := url.Parse(server.URL + "/root.xml")
	if err != nil {
		t.Fatal(err)
	}
	return location
}

func fault(code refusal) string {
	return fmt.Sprintf("<Fault><detail><UPnPError><errorCode>%d</errorCode></UPnPError></detail></Fault>", int(code))
}

func TestUPnPStaysAtTheRouter(t *testing.T) {
	location := serve(t, 0, nil)
	location.Host = "127.0.0.3:" + location.Port() // nothing listens there, or at the control URL's host
	if err := new(upnp).describe(t.Context(), loopbackRouter, location); err != nil {
		t.Errorf("with URLs of other hosts: got %v, want the router's own answers", err)
	}
	location.Path = "/moved"
	if new(upnp).describe(t.Context(), loopbackRouter, location) == nil {
		t.Error("it has followed a redirect")
	}
	if new(upnp).describe(t.Context(), loopbackRouter, serve(t, maxAnswer, nil)) == nil {
		t.Errorf("it has read more than %d bytes", maxAnswer)
	}
}

// The router has given the first port to another machine, and takes only permanent entries.
func TestUPnPLeavesOtherEntries(t *testing.T) {
	changes := make(chan string, 10)
	location := serve(t, 0, func(action, request string) string {
		lookUp := action == "GetSpecificPortMappingEntry"
		switch {
		case lookUp && strings.Contains(request, "<NewExternalPort>7373<"):
			return "<r><NewInternalClient>192.168.1.10</NewInternalClient><NewInternalPort>7373</NewInternalPort></r>"
		case lookUp && len(changes) > 0:
			return "<r><NewInternalClient>127.0.0.1</NewInternalClient><NewInternalPort>7373</NewInternalPort></r>"
		case lookUp:
			return fault(upnpNoEntry)
		case strings.Contains(request, "<NewLeaseDuration>3600<"):
			return fault(upnpOnlyPermanent)
		}
		changes <- action
		return "<r/>"
	})
	var u upnp
	if err := u.describe(t.Context(), loopbackRouter, location); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		at, err := u.openAny(t.Context(), loopbackRouter, mapping{Inner: 7373, Outer: 7373})
		if err != nil || at.Port() != 7374 {
			t.Fatalf("got %v, %v, want port 7374", at, err)
		}
	}
	for _, outer := range []uint16{7373, 7374} {
		if err := u.close(t.Context(), loopbackRouter, mapping{Inner: 7373, Outer: outer}); err != nil {
			t.Fatal(err)
		}
	}
	var got []string
	for len(changes) > 0 {
		got = append(got, <-changes)
	}
	if want := []string{"AddPortMapping", "DeletePortMapping"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
