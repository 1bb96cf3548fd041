package control

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"time"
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
	Ended   bool      `json:"ended,omitempty"`   // it has expired, or has lost its directory
	Problem string    `json:"problem,omitempty"` // why it admits nobody, and the remedy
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

func (q *DeviceRequest) fields(f *form) {
	f.field("name", &q.Name)
	f.field("key", &q.Key)
	f.field("read_only", &q.ReadOnly)
	f.field("dir", &q.Dir)
	f.optional("ttl", &q.TTL)
}

// AddDevice calls [Devices.Add]. An earlier release would ignore Dir and TTL, and grant more than was asked for. So a
// request with these takes a route that such a release lacks.
func AddDevice(ctx context.Context, c *Client, q DeviceRequest) (NewDevice, error) {
	if q.Dir != "" || q.TTL != 0 {
		return callAddLimitedDevice(ctx, c, q)
	}
	return callAddDevice(ctx, c, q)
}

const routeConnectDevice = "POST /v1/devices/connect"

// ConnectDevice returns a stream on which the daemon at socket speaks SFTP with a device. ctx limits only the call.
func ConnectDevice(ctx context.Context, socket, name string, local netip.AddrPort) (net.Conn, error) {
	return upgraded(ctx, socket, routeConnectDevice, url.Values{"name": {name}, "local": {local.String()}})
}

func (s *server) connectDevice(_ context.Context, query url.Values) (func(net.Conn), error) {
	local, err := netip.ParseAddrPort(query.Get("local"))
	if err != nil {
		return nil, fmt.Errorf("read address: %w: %w", err, ErrBadArgument)
	}
	return s.Take(query.Get("name"), local)
}
