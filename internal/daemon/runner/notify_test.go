package runner

import (
	"log/slog"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"resonate/internal/daemon/service"
	"resonate/internal/test/level"
)

// TestReloadRightAfterReady repeatedly requests a reload just as the daemon reports that it is ready.
func TestReloadRightAfterReady(t *testing.T) {
	level.E2E(t)
	socket := filepath.Join(t.TempDir(), "notify")
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	t.Setenv("NOTIFY_SOCKET", socket)
	manager := service.FromEnvironment()
	wants := func(text string) {
		t.Helper()
		buffer := make([]byte, 4096)
		if err := conn.SetReadDeadline(time.Now().Add(time.Minute)); err != nil {
			t.Fatal(err)
		}
		if n, err := conn.Read(buffer); err != nil || !strings.HasPrefix(string(buffer[:n]), text) {
			t.Fatalf("the manager is informed %q, %v; want %s", buffer[:n], err, text)
		}
	}
	for range 200 {
		daemon := &notifier{manager: manager, log: slog.New(slog.DiscardHandler)}
		var answered sync.WaitGroup
		answered.Go(func() { daemon.handleReply(statusReply{}, time.Second) })
		wants("READY=1")
		done := daemon.reloading()
		answered.Wait()
		wants("RELOADING=1")
		done(nil)
		wants("READY=1")
	}
}
