package runner

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"

	"resonate/internal/control"
	"resonate/internal/daemon/config"
	"resonate/internal/folder/statefile"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
	"resonate/pkg/fs/private"
)

// KeysDir returns the directory of a node's tokens and certificate. If the state directory does not exist, the error
// wraps fs.ErrNotExist.
func KeysDir(state string) (string, error) {
	if _, err := os.Stat(state); err != nil {
		return "", fmt.Errorf("find the tokens: %w", err)
	}
	keys := state
	err := statefile.HTTPKeys.Load(state, func(text []byte) error {
		if keys = strings.TrimSuffix(string(text), "\n"); filepath.Base(keys) != locate.MarkerDir {
			return errors.New("it names no directory of tokens")
		}
		return nil
	})
	return keys, err
}

// listenHTTP opens the port of the HTTP API. It returns nil without -http.
func listenHTTP(s *config.Settings, state string, log *slog.Logger) (*control.HTTPListener, error) {
	if s.HTTP == "" {
		return nil, nil
	}
	keys := state
	if s.HTTPKeys == "" {
		if err := statefile.HTTPKeys.Remove(state); err != nil {
			return nil, fmt.Errorf("remove the recorded location of the tokens: %w", err)
		}
	} else {
		keys = filepath.Join(s.HTTPKeys, locate.MarkerDir) // never synced, wherever it is
		if err := private.MkdirAll(keys); err != nil {
			return nil, fmt.Errorf("create the -http-keys folder: %w", err)
		}
		if err := statefile.HTTPKeys.Write(state, []byte(keys+"\n")); err != nil {
			return nil, err
		}
	}
	listener, err := control.ListenHTTP(string(s.HTTP), keys)
	switch {
	case errors.As(err, new(*net.OpError)):
		return nil, failure.New("", err, "choose another address or port with -http")
	case err != nil:
		return nil, err
	case listener.Certificate != "":
		log.Info(fmt.Sprintf("Scripts are served on https://%s", listener.Addr()), "certificate", listener.Certificate, "fingerprint", listener.Fingerprint)
	default:
		log.Info(fmt.Sprintf("Scripts are served on http://%s", listener.Addr()), "token", filepath.Join(keys, control.TokenFile))
	}
	return listener, nil
}
