package storeclient

import (
	"resonate/internal/store/backend"
	"resonate/internal/store/s3"
	"resonate/internal/store/sftp"
)

// BackendOptions say how to reach a store.
type BackendOptions struct {
	Credentials backend.Credentials // for S3
	Proxy       s3.Proxy            // for S3; may be nil
	Meter       backend.Meter
}

// OpenBackend returns the backend for an address. It makes no request: a backend connects when it is used, and again
// after it has lost its connection.
func OpenBackend(a backend.Address, o BackendOptions) (backend.Backend, error) {
	switch a.Kind {
	case backend.S3:
		return s3.New(a, o.Credentials, o.Meter, o.Proxy)
	case backend.SFTP:
		return sftp.New(a, o.Meter), nil
	}
	return backend.NewDirectory(a.Path, o.Meter), nil
}
