package manage

import (
	"context"

	"resonate/cmd/resonate/internal/config"
	"resonate/cmd/resonate/internal/server"
	"resonate/web"
)

var (
	_ web.Warner    = (*Manager)(nil)
	_ web.Restarter = (*Manager)(nil)
)

// Warning implements web.Warner.
func (m *Manager) Warning(path string) (string, error) {
	top, err := m.absolute(path)
	if err != nil {
		return "", err
	}
	return server.FirstWarning(top), nil
}

// Restart implements web.Restarter.
func (m *Manager) Restart(ctx context.Context, path string) error {
	top, err := m.known(path)
	if err == nil {
		_, err = m.StartWith(context.WithoutCancel(ctx), top, config.New()) // the page may be closed meanwhile
	}
	return err
}
