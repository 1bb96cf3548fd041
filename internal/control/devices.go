package control

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"time"
)

const (
	routeDevices       = "/v1/devices"
	routeAddDevice     = "/v1/devices/add"
	routeRemoveDevice  = "/v1/devices/remove"
	routeConnectDevice = "/v1/devices/connect"
)

// Devices is a node's API for the devices that use its folder over SFTP.
type Devices interface {
	// List returns them, sorted by name.
	List(ctx context.Context) ([]Device, error)
	// Add adds one, and opens the port to other machines. key is a line of authorized_keys(5), or "" for a password.
	Add(ctx context.Context, name, key string, readOnly bool) (NewDevice, error)
	// Remove removes one. The error is ErrNotFound if the folder has none of that name.
	Remove(ctx context.Context, name string) error
	// Take prepares to serve a device that has logged in at a local address. It returns the function that gets the SFTP
	// stream, and must close it.
	Take(name string, local netip.AddrPort) (func(net.Conn), error)
}

// A Device is one login to one folder.
type Device struct {
	Name     string    `json:"name"`
	Folder   string    `json:"folder"`
	ReadOnly bool      `json:"read_only"`
	Made     time.Time `json:"made,omitzero"`
	Key      string    `json:"key,omitempty"` // the fingerprint of its key, if it has no password
}

// A NewDevice has all that an app needs to log in.
type NewDevice struct {
	Device
	Hosts       []string `json:"hosts"`
	Port        int      `json:"port"`
	HostKey     string   `json:"host_key"` // TYPE BASE64
	Fingerprint string   `json:"fingerprint"`
	Password    string   `json:"password,omitempty"`
}

func (s *server) deviceRoutes(d Devices) {
	s.get(routeDevices, func(r *http.Request) (any, error) { return d.List(r.Context()) })
	s.post(routeAddDevice, func(r *http.Request) (any, error) {
		return d.Add(r.Context(), r.Form.Get("name"), r.Form.Get("key"), r.Form.Get("read_only") == "true")
	})
	s.post(routeRemoveDevice, func(r *http.Request) (any, error) { return struct{}{}, d.Remove(r.Context(), r.Form.Get("name")) })
	s.upgrade(routeConnectDevice, func(r *http.Request) (func(net.Conn), error) {
		local, err := netip.ParseAddrPort(r.URL.Query().Get("local"))
		if err != nil {
			return nil, fmt.Errorf("read address: %w: %w", err, ErrBadArgument)
		}
		return d.Take(r.URL.Query().Get("name"), local)
	})
}

// AddDevice calls [Devices.Add].
func (c *Client) AddDevice(ctx context.Context, name, key string, readOnly bool) (NewDevice, error) {
	return post[NewDevice](ctx, c, routeAddDevice, url.Values{"name": {name}, "key": {key}, "read_only": {strconv.FormatBool(readOnly)}})
}

// ConnectDevice returns a stream on which the daemon at socket speaks SFTP with a device. ctx limits only the call.
func ConnectDevice(ctx context.Context, socket, name string, local netip.AddrPort) (net.Conn, error) {
	return upgraded(ctx, socket, routeConnectDevice, url.Values{"name": {name}, "local": {local.String()}})
}
