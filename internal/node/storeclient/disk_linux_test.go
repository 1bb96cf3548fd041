package storeclient_test

import (
	"syscall"
	"testing"

	"resonate/internal/node/storeclient"
	"resonate/internal/store/backend"
	"resonate/internal/store/storetest"
)

func TestFullAndReadOnlyDiskOnServers(t *testing.T) {
	address := sftpServer(t)
	a, _ := backend.ParseAddress(address)
	storetest.Want(t, syscall.Mount("tmpfs", a.Path, "tmpfs", 0, "size=1m"), nil)
	t.Cleanup(func() { syscall.Unmount(a.Path, syscall.MNT_DETACH) })
	both := []backend.Backend{open(t, a.Path, storeclient.BackendOptions{}), open(t, address, storeclient.BackendOptions{})}
	for _, b := range both {
		storetest.Want(t, b.Put(t.Context(), "key", nil), nil)
		storetest.Want(t, b.Put(t.Context(), "packs/a", storetest.Random(2<<20)), backend.ErrFull)
		if left, err := b.List(t.Context(), "packs"); len(left) > 0 || err != nil {
			t.Errorf("the failed upload has left %v (%v)", left, err)
		}
	}
	storetest.Want(t, syscall.Mount("", a.Path, "", syscall.MS_REMOUNT|syscall.MS_RDONLY, ""), nil)
	for _, b := range both {
		storetest.Want(t, b.Put(t.Context(), "heads/a", nil), backend.ErrReadOnly)
		storetest.Want(t, b.Delete(t.Context(), "key"), backend.ErrReadOnly)
	}
}
