package sessionbus

import (
	"context"
	"sync"
)

// A Link is a connection that is made when it is first needed, and then kept: from version 46 on, GNOME withdraws the
// notifications of a sender that leaves the bus. The zero value is ready, and is safe for concurrent use.
type Link struct {
	mu  sync.Mutex
	bus *Bus
}

// Bus returns the connection. If there is none, or it was lost, it connects to an address. ctx limits only that.
func (l *Link) Bus(ctx context.Context, address string) (_ *Bus, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.bus != nil && l.bus.conn.Connected() {
		return l.bus, nil
	}
	ctx, cancel := context.WithTimeout(ctx, callTime)
	defer cancel()
	life, giveUp := context.WithCancel(context.Background())
	defer context.AfterFunc(ctx, giveUp)()
	l.bus, err = Dial(life, address)
	return l.bus, err
}

// Close closes the connection, if there is one.
func (l *Link) Close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.bus != nil {
		l.bus.Close()
	}
}
