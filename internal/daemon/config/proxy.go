package config

import (
	"errors"
	"net/url"
	"slices"
	"strings"
)

// proxyKey names the proxy through which this machine reaches S3 stores.
const proxyKey = "proxy"

// proxyAddress is a flag value.
type proxyAddress struct{ url *url.URL }

func (p *proxyAddress) String() string {
	if p.url == nil {
		return ""
	}
	return p.url.String()
}

func (p *proxyAddress) Set(text string) error {
	if !strings.Contains(text, "://") {
		text = "http://" + text
	}
	u, err := url.Parse(text)
	isServer := err == nil && u.Hostname() != "" && u.RequestURI() == "/"
	if !isServer || !slices.Contains([]string{"http", "https", "socks5", "socks5h"}, u.Scheme) {
		return errors.New("want http://HOST:PORT, https://HOST:PORT or socks5://HOST:PORT")
	}
	p.url = u
	return nil
}

// Proxy returns the proxy that the machine's settings name now, or nil.
func (h Homes) Proxy() *url.URL {
	stored, _ := h.Store().Settings() // status reports a mistake
	var p proxyAddress
	_ = p.Set(stored.Values[proxyKey]) // it is valid, or not set
	return p.url
}
