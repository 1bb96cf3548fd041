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
	routeAddLimited    = "/v1/devices/add/limited" // an earlier release would ignore dir and ttl, and lacks this route
	routeRemoveDevice  = "/v1/devices/remove"
	routeConnectDevice = "/v1/devices/connect"
)

// Devices is a node's API for the devices that use its folder over SFTP.
type Devices interface {
	// List returns them, sorted by name.
	List(ctx context.Context) ([]Device, error)
	// Add adds one, and opens the port to other machines.
	Add(ctx context.Context, q DeviceRequest) (NewDevice, error)
	// Remove removes one. The error is ErrNotFound if the folder has none of that name.
	Remove(ctx context.Context, name string) error
	// Take prepares to serve a device that has logged in at a local address. It returns the function that gets the SFTP
	// stream, and must close it.
	Take(name string, local netip.AddrPort) (func(net.Conn), error)
}

// A DeviceRequest describes a new device.
type DeviceRequest struct {
	Name     string
	Key      string // a line of authorized_keys(5), or "" for a password
	ReadOnly bool
	Dir      string        // the only directory that it gets, as a path in the folder; "": all
	TTL      time.Duration // 0: the login does not expire
}

// A Device is one login to one folder, or to a directory in it.
type Device struct {
	Name     string    `json:"name"`
	Folder   string    `json:"folder"`
	ReadOnly bool      `json:"read_only"`
	Made     time.Time `json:"made,omitzero"`
	Key      string    `json:"key,omitempty"` // the fingerprint of its key, if it has no password

	Dir     string    `json:"dir,omitempty"`
	Expires time.Time `json:"expires,omitzero"`
	Ended   bool      `json:"ended,omitempty"` // it has expired, or has lost its directory
}

// A NewDevice has all that an app needs to log in.
type NewDevice struct {
	Device
	Hosts       []string `json:"hosts"`
	Port        int      `json:"port"`
	Public      Public   `json:"public,omitzero"` // for a device in another network
	HostKey     string   `json:"host_key"`        // TYPE BASE64
	Fingerprint string   `json:"fingerprint"`
	Password    string   `json:"password,omitempty"`
}

func (s *server) deviceRoutes(d Devices) {
	s.get(routeDevices, func(r *http.Request) (any, error) { return d.List(r.Context()) })
	add := func(r *http.Request) (_ any, err error) {
		q := DeviceRequest{Name: r.Form.Get("name"), Key: r.Form.Get("key"), ReadOnly: r.Form.Get("read_only") == "true", Dir: r.Form.Get("dir")}
		if r.Form.Get("ttl") != "" {
			if q.TTL, err = formDuration(r.Form, "ttl"); err != nil {
				return nil, err
			}
		}
		return d.Add(r.Context(), q)
	}
	s.post(routeAddDevice, add)
	s.post(routeAddLimited, add)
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
func (c *Client) AddDevice(ctx context.Context, q DeviceRequest) (NewDevice, error) {
	route := routeAddDevice
	if q.Dir != "" || q.TTL != 0 {
		route = routeAddLimited
	}
	return post[NewDevice](ctx, c, route, url.Values{
		"name": {q.Name}, "key": {q.Key}, "read_only": {strconv.FormatBool(q.ReadOnly)}, "dir": {q.Dir}, "ttl": {q.TTL.String()},
	})
}

// ConnectDevice returns a stream on which the daemon at socket speaks SFTP with a device. ctx limits only the call.
func ConnectDevice(ctx context.Context, socket, name string, local netip.AddrPort) (net.Conn, error) {
	return upgraded(ctx, socket, routeConnectDevice, url.Values{"name": {name}, "local": {local.String()}})
}
