package storeclient_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"resonate/internal/node/storeclient"
	"resonate/internal/store/backend"
	"resonate/internal/store/memory"
	"resonate/internal/store/storetest"
)

func open(t *testing.T, address string, o storeclient.BackendOptions) backend.Backend {
	t.Helper()
	a, err := backend.ParseAddress(address)
	storetest.Want(t, err, nil)
	b, err := storeclient.OpenBackend(a, o)
	storetest.Want(t, err, nil)
	t.Cleanup(func() { b.Close() })
	return b
}

func conform(t *testing.T, open storetest.Opener) {
	storetest.Conform(t, open)
	t.Run("meter", func(t *testing.T) { storetest.ConformMeter(t, open) })
}

func TestMemory(t *testing.T) {
	storetest.Conform(t, func(*testing.T, backend.Meter) backend.Backend { return memory.New() })
}

func TestDirectory(t *testing.T) {
	conform(t, func(t *testing.T, m backend.Meter) backend.Backend {
		return open(t, filepath.Join(t.TempDir(), "store"), storeclient.BackendOptions{Meter: m})
	})
}

func TestS3OnServers(t *testing.T) {
	storetest.S3(t)
	conform(t, func(t *testing.T, m backend.Meter) backend.Backend {
		address, keys := storetest.S3(t)
		return open(t, address, storeclient.BackendOptions{Credentials: keys, Meter: m})
	})
}

func TestS3RefusalsOnServers(t *testing.T) {
	address, keys := storetest.S3(t)
	reader := backend.Credentials{AccessKey: "reader-access", SecretKey: "reader-secret"} // see .ci/with-s3
	for _, c := range []struct {
		address string
		keys    backend.Credentials
		want    error
	}{
		{address, backend.Credentials{AccessKey: keys.AccessKey, SecretKey: "wrong"}, backend.ErrDenied},
		{address, backend.Credentials{AccessKey: "wrong", SecretKey: keys.SecretKey}, backend.ErrDenied},
		{address, reader, backend.ErrReadOnly},
	} {
		err := open(t, c.address, storeclient.BackendOptions{Credentials: c.keys}).Put(t.Context(), "key", storetest.Random(4096))
		storetest.Want(t, err, c.want)
	}
	b := open(t, strings.Replace(address, "/test/", "/no-bucket/", 1), storeclient.BackendOptions{Credentials: keys})
	_, err := b.Get(t.Context(), "key", 1)
	storetest.Want(t, err, backend.ErrAway)
}

// sftpServer returns the address of a directory that sftp-server serves with the given flags.
func sftpServer(t *testing.T, flags ...string) string {
	address, bin := storetest.SFTP(t, flags...)
	t.Setenv("PATH", bin+string(os.PathListSeparator)+os.Getenv("PATH"))
	return address
}

func TestSFTPOnServers(t *testing.T) {
	storetest.SFTP(t)
	conform(t, func(t *testing.T, m backend.Meter) backend.Backend {
		return open(t, sftpServer(t)+"/store", storeclient.BackendOptions{Meter: m})
	})
}

func TestSFTPWithoutExtensionsOnServers(t *testing.T) {
	b := open(t, sftpServer(t, "-P", "posix-rename,fsync,statvfs"), storeclient.BackendOptions{})
	for _, data := range []string{"first", "second"} {
		storetest.Want(t, b.Put(t.Context(), "key", []byte(data)), nil)
		if got, err := b.Get(t.Context(), "key", 10); string(got) != data {
			t.Errorf("got %q and %v, want %q", got, err, data)
		}
	}
}

func TestReadOnlySFTPOnServers(t *testing.T) {
	b := open(t, sftpServer(t, "-R"), storeclient.BackendOptions{})
	storetest.Want(t, b.Put(t.Context(), "key", nil), backend.ErrReadOnly)
}

func TestUnpluggedDisk(t *testing.T) { unplugged(t, t.TempDir()) }

func TestUnpluggedDiskOnServers(t *testing.T) { unplugged(t, sftpServer(t)) }

// unplugged checks that nothing is written at the address of an empty mount point, or below it.
func unplugged(t *testing.T, mountPoint string) {
	for _, address := range []string{mountPoint, mountPoint + "/store"} {
		b := open(t, address, storeclient.BackendOptions{})
		_, getErr := b.Get(t.Context(), "heads/a", 1)
		_, listErr := b.List(t.Context(), "heads")
		for _, err := range []error{getErr, listErr, b.Put(t.Context(), "heads/a", nil), b.Delete(t.Context(), "heads/a")} {
			storetest.Want(t, err, backend.ErrNoStore)
			storetest.Want(t, err, backend.ErrAway)
		}
	}
	storetest.Want(t, open(t, mountPoint+"/disk/store", storeclient.BackendOptions{}).Put(t.Context(), "key", nil), backend.ErrAway)
	a, _ := backend.ParseAddress(mountPoint)
	if made, err := os.ReadDir(a.Path); len(made) > 0 || err != nil {
		t.Errorf("the mount point has %v (%v), want nothing", made, err)
	}
}
