package control

import (
	"context"
	"net/http"
	"net/url"
)

const routeSettings = "/v1/settings"

// A Configurer is a Cluster whose settings can be changed through the control socket.
type Configurer interface {
	// Configure applies settings, by configuration key, until the daemon stops or reloads its configuration. It returns
	// the keys that it did not apply because they need a restart.
	Configure(ctx context.Context, settings map[string]string) (restart []string, err error)
}

// configured is the answer to Configure.
type configured struct {
	Restart []string `json:"restart"`
}

func settingsRoute(s *server, mux *http.ServeMux, c Configurer) {
	mux.HandleFunc("POST "+routeSettings, s.answer(func(r *http.Request) (any, error) {
		settings := map[string]string{}
		for key := range r.Form {
			settings[key] = r.Form.Get(key)
		}
		restart, err := c.Configure(r.Context(), settings)
		return configured{notNil(restart)}, err
	}))
}

// Configure implements [Configurer].
func (c *Client) Configure(ctx context.Context, settings map[string]string) (restart []string, err error) {
	form := url.Values{}
	for key, value := range settings {
		form.Set(key, value)
	}
	var a configured
	err = c.call(ctx, http.MethodPost, routeSettings, form, &a)
	return a.Restart, err
}
