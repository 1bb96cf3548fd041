//go:build !linux && !windows

package tray

import (
	"context"
	"sync"

	"resonate/internal/ui/traystate"
)

// Check returns why this process cannot show a tray.
func Check(func(string) string) error { return ErrUnsupported }

func claimSession(context.Context, Options, string) (session, error) { return nil, ErrUnsupported }

type icon struct {
	show  func(traystate.View)
	close func()
}

func openIcon(context.Context, *sync.WaitGroup, func(action)) (*icon, error) {
	return nil, ErrUnsupported
}

func openFolder(context.Context, string) error { return ErrUnsupported }
