package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"resonate/internal/folder"
	"resonate/internal/network/sshlogin"
	"resonate/pkg/text/quote"
	"resonate/syncproto/sshconn"
)

// A peer at file:///PATH is a folder on this machine, usually on a removable disk. It is reached like a login, but the
// command is this program itself. It is dialled only during a pass, so that nothing keeps the disk busy afterwards.

const localScheme = "file://"

// IsLocal reports whether an address names a folder on this machine.
func IsLocal(addr string) bool { return strings.HasPrefix(addr, localScheme) }

// LocalAddress returns the address of the folder at an absolute path. It has no space and no comma.
func LocalAddress(dir string) string {
	u := url.URL{Path: filepath.ToSlash(filepath.Clean(dir))}
	if filepath.VolumeName(dir) != "" && u.Path[0] != '/' { // a drive, as in file:///E:/shared
		u.Path = "/" + u.Path
	}
	return localScheme + strings.ReplaceAll(u.EscapedPath(), ",", "%2C")
}

// LocalPath returns the path in a file:// address.
func LocalPath(addr string) (string, error) {
	dir, err := url.PathUnescape(strings.TrimPrefix(addr, localScheme))
	if drive, ok := strings.CutPrefix(dir, "/"); ok && strings.HasSuffix(filepath.VolumeName(drive), ":") {
		dir = drive
	}
	switch {
	case err != nil:
	case !IsLocal(addr) || !filepath.IsAbs(dir) || strings.ContainsRune(dir, 0):
		err = errors.New("want an absolute path, such as /media/usb/shared")
	case strings.ContainsAny(addr, "#?"):
		err = sshlogin.ErrEndsPath
	default:
		return filepath.Clean(dir), nil
	}
	return "", fmt.Errorf("peer address %q: %w", addr, err)
}

// flushTime is how long the node of a local folder may take to exit. It may have much to write to a slow disk.
const flushTime = 2 * time.Minute

// serveLocal starts "resonate serve" for the folder dir, and returns its input and output.
func serveLocal(ctx context.Context, dir string) (net.Conn, error) {
	program, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("find this program: %w", err)
	}
	cmd := exec.Command(program, "serve", "-stdio", "-one-pass", "-dir", dir)
	// As after a login, the folder has its own settings, and is not the service that systemd watches.
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool {
		return strings.HasPrefix(v, "RESONATE_") || strings.HasPrefix(v, "NOTIFY_SOCKET=") || strings.HasPrefix(v, "DBUS_SESSION_BUS_ADDRESS=")
	})
	return sshconn.DialProgram(ctx, cmd, flushTime)
}

// localPeers are the folders on this machine that passes are using.
type localPeers struct {
	mu      sync.Mutex
	passes  map[*[]string]bool    // the addresses that each pass names
	running map[string][]net.Conn // by address: the processes that were started
}

// wanted reports whether a pass in progress is to reach an address.
func (l *localPeers) wanted(addr string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.wantedLocked(addr)
}

func (l *localPeers) wantedLocked(addr string) bool {
	for named := range l.passes {
		if len(*named) == 0 || slices.Contains(*named, addr) {
			return true
		}
	}
	return false
}

// begin notes a pass with the named addresses, or else with all. end stops the processes that no other pass needs, and
// waits until they have left their disks.
func (l *localPeers) begin(named []string) (end func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.passes == nil {
		l.passes, l.running = map[*[]string]bool{}, map[string][]net.Conn{}
	}
	l.passes[&named] = true
	return func() {
		var closing sync.WaitGroup
		defer closing.Wait()
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.passes, &named)
		for addr, conns := range l.running {
			if !l.wantedLocked(addr) {
				delete(l.running, addr)
				for _, conn := range conns {
					closing.Go(func() { conn.Close() })
				}
			}
		}
	}
}

// dial starts the process that serves the folder at an address. It never lets that make a new folder.
func (l *localPeers) dial(ctx context.Context, addr string) (net.Conn, error) {
	dir, err := LocalPath(addr)
	if err != nil {
		return nil, err
	}
	if _, err := os.Lstat(filepath.Join(dir, folder.MarkerPath)); err != nil {
		return nil, fmt.Errorf("no synced folder is there: is its disk mounted? (%w)", errors.Unwrap(err))
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.wantedLocked(addr) {
		return nil, errors.New("the pass is over")
	}
	conn, err := serveLocal(ctx, dir)
	if err != nil {
		return nil, err
	}
	l.running[addr] = append(l.running[addr], conn)
	return localConn{conn}, nil
}

// openDisks has a passive node make a pass with the local folders that are present, and stay connected until end.
func (n *Node) openDisks(ctx context.Context) (end func()) {
	n.mu.Lock()
	present := slices.Concat(n.peers, n.reach.logins)
	n.mu.Unlock()
	present = slices.DeleteFunc(present, func(addr string) bool {
		dir, err := LocalPath(addr)
		if err == nil {
			_, err = os.Lstat(filepath.Join(dir, folder.MarkerPath))
		}
		return err != nil
	})
	if !n.o.Passive || len(present) == 0 {
		return func() {}
	}
	slices.Sort(present)
	present = slices.Compact(present)
	end = n.local.begin(present)
	_, _ = n.Sync(ctx, present) // the caller reports the peers that are not connected
	return end
}

// A localConn is closed without waiting for its process. The end of the pass waits instead.
type localConn struct{ net.Conn }

func (c localConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if errors.Is(err, os.ErrClosed) {
		err = errors.New("closed by this node")
	}
	return n, err
}

func (c localConn) Close() error {
	go c.Conn.Close()
	return nil
}

// RefusePortable returns an error if the folder dir is a carried one, and is not to become a new node. Such a folder
// cannot be the side that dials: members accept no connection from it.
func RefusePortable(dir string, fresh bool) error {
	if fresh || !folder.IsPortable(dir) {
		return nil
	}
	return fmt.Errorf("folder %s is a carried folder, or a copy of one, and is only synced as a peer: resonate sync FOLDER -peer %s; "+
		"to make it an ordinary folder of this machine, add -fresh (nothing is deleted)", dir, quote.ShellPath(dir))
}

// mayDial refuses a connection from a carried folder. These never dial, so somebody else has its key.
func (n *Node) mayDial(key sshconn.PublicKey) error {
	if m, _ := n.replica.Members().Member(keyOf(key).ID()); m.Portable {
		return fmt.Errorf("the key is that of the carried folder %s: if its disk is lost, run resonate peers forget %s", m.Label, m.ID)
	}
	return nil
}

// warnOfLocalPeers tells the user of a daemon that it will not sync with the folders on this machine.
func (n *Node) warnOfLocalPeers() {
	for _, addr := range n.o.Peers {
		if IsLocal(addr) {
			n.o.Folder.Log.Info("a local folder is synced only by resonate sync, so that its disk can be removed", "addr", addr, "remedy", "run resonate sync")
		}
	}
}
