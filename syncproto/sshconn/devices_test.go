package sshconn

import (
	"context"
	"io"
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"
)

const testDevice, testPassword = "phone", "secret"

// testDevices has one device, whose sessions echo.
type testDevices struct{ key ssh.Signer }

func newTestDevices() *testDevices {
	_, private := testKey()
	key, _ := ssh.NewSignerFromKey(private) // never fails for Ed25519
	return &testDevices{key}
}

func (d *testDevices) Any() bool                    { return true }
func (d *testDevices) Exists() bool                 { return true }
func (d *testDevices) HostKey() (ssh.Signer, error) { return d.key, nil }

func (d *testDevices) LogIn(name string, key PublicKey, password string) Device {
	if name != testDevice || key != nil || password != testPassword {
		return nil
	}
	return d
}

func (d *testDevices) Open(context.Context, netip.AddrPort) (func(io.ReadWriteCloser), error) {
	return func(stream io.ReadWriteCloser) {
		defer stream.Close()
		io.Copy(stream, stream)
	}, nil
}

func deviceConfig(password string) ssh.ClientConfig {
	return ssh.ClientConfig{User: testDevice, Auth: []ssh.AuthMethod{ssh.Password(password)}, HostKeyCallback: ssh.InsecureIgnoreHostKey()}
}

func listenForDevices(t *testing.T) *node {
	n := listenTest(t, newTestIdentity(t), "127.0.0.1:0", trustAll)
	n.devices = newDeviceDoor(newTestDevices())
	return n.run(t)
}

func TestDeviceAlgorithms(t *testing.T) {
	n := listenForDevices(t)
	for _, row := range []struct {
		exchange, cipher, mac string
		works                 bool
	}{
		{ssh.KeyExchangeCurve25519, ssh.CipherAES128GCM, ssh.HMACSHA256ETM, true},
		{ssh.KeyExchangeECDHP256, ssh.CipherAES128CTR, ssh.HMACSHA256, true},
		{ssh.KeyExchangeDH14SHA256, ssh.CipherAES256CTR, ssh.HMACSHA256ETM, true},
		{ssh.InsecureKeyExchangeDH14SHA1, ssh.CipherAES128CTR, ssh.HMACSHA256, false},
		{ssh.KeyExchangeECDHP256, ssh.CipherAES128CTR, ssh.HMACSHA1, false},
	} {
		c := deviceConfig(testPassword)
		c.KeyExchanges, c.Ciphers, c.MACs = []string{row.exchange}, []string{row.cipher}, []string{row.mac}
		client, err := rawClient(t, n.addr(), c)
		if (err == nil) != row.works {
			t.Errorf("%v: got %v", row, err)
		}
		if err != nil {
			continue
		}
		defer time.AfterFunc(maxWait, func() { client.Close() }).Stop()
		channel, requests, err := client.OpenChannel("session", nil)
		if err != nil {
			t.Fatal(err)
		}
		go ssh.DiscardRequests(requests)
		channel.SendRequest("subsystem", true, ssh.Marshal(struct{ Name string }{"sftp"}))
		channel.Write(make([]byte, 5000))
		if _, err := io.ReadFull(channel, make([]byte, 5000)); err != nil {
			t.Fatalf("%v: the echo: %v", row, err)
		}
	}
}

func TestOnlyFailedLoginsOfDevicesCount(t *testing.T) {
	d, now := &newDeviceDoor(newTestDevices()).handshakes, time.Now()
	evicted := 0
	enter := func(source string) (*pendingConn, bool) {
		g := &pendingConn{wire: new(activityConn), source: netip.MustParsePrefix(source), evict: func() { evicted++ }}
		return g, !d.enter(g, now).refused
	}
	const home, other = "192.0.2.1/32", "192.0.2.2/32"
	for i := range 10 * newBurst {
		g, admitted := enter(home)
		if d.leave(g); !admitted {
			t.Fatalf("login %d is refused, although all have succeeded", i)
		}
	}
	for i := range newBurst + 1 {
		g, admitted := enter(home)
		if d.leave(g); admitted != (i < newBurst) {
			t.Fatalf("after %d failures: admitted %v", i, admitted)
		}
		d.failed(g, now)
	}
	for range deviceHandshakes + 1 {
		enter(other)
	}
	if evicted != 1 {
		t.Errorf("%d handshakes of one source have evicted %d, want 1", deviceHandshakes+1, evicted)
	}
	now = now.Add(time.Second)
	if _, admitted := enter(home); !admitted {
		t.Error("the source is still refused after a second")
	}
}

func TestDeviceConnectionsAreLimited(t *testing.T) {
	n := listenForDevices(t)
	for i := range maxDeviceConnections {
		client, err := rawClient(t, n.addr(), deviceConfig(testPassword))
		if err == nil {
			_, err = client.NewSession()
		}
		switch {
		case i < maxDeviceSessions && err != nil:
			t.Fatalf("session %d: %v", i, err)
		case i >= maxDeviceSessions && (err == nil || !strings.Contains(err.Error(), "32 sessions")):
			t.Fatalf("connection %d: got %v", i, err)
		}
	}
	if client, err := rawClient(t, n.addr(), deviceConfig(testPassword)); err == nil {
		eventually(t, "one more connection to end", func() bool {
			_, _, err := client.SendRequest("alive", true, nil)
			return err != nil
		})
	}
}

// withstandsGuesses has 64 clients try wrong passwords, each as fast as it can.
func (f *fortress) withstandsGuesses(t *testing.T) {
	id, err := LoadOrCreateIdentity(f.member)
	if err != nil {
		t.Fatal(err)
	}
	var guessers, begun sync.WaitGroup
	defer guessers.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for range 64 {
		begun.Add(1)
		guessers.Go(func() {
			tried, c := sync.OnceFunc(begun.Done), deviceConfig("wrong")
			for ; ctx.Err() == nil; tried() {
				if conn, err := net.Dial("tcp", f.peace.Addr); err == nil {
					if _, _, _, err := ssh.NewClientConn(conn, "", &c); err == nil {
						t.Error("a wrong password is accepted")
					}
					conn.Close()
				}
			}
		})
	}
	begun.Wait()
	f.withstands(t, func() {
		began := time.Now()
		if _, err := rawClient(t, f.peace.Addr, ssh.ClientConfig{Auth: []ssh.AuthMethod{ssh.PublicKeys(id.signer)}, ClientVersion: softwareVersion}); err != nil {
			t.Errorf("the member, at its first try: %v", err)
		}
		t.Logf("the member has logged in after %v", time.Since(began).Round(time.Millisecond))
		eventually(t, "the device to log in", func() bool {
			_, err := rawClient(t, f.peace.Addr, deviceConfig(testPassword))
			return err == nil
		})
	})
}
