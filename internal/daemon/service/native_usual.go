//go:build darwin || windows

package service

import (
	"context"
	"fmt"
	"strings"

	"resonate/pkg/sys/userdirs"
)

// ifUsual returns s if a host that starts at login would have the same base directories. base is the value that
// userdirs.Variable has then. Otherwise the result never touches the user's service, which belongs to other folders.
func (p Places) ifUsual(s Starter, base string) Starter {
	atLogin := userdirs.Find(func(name string) string { return map[string]string{userdirs.Variable: base}[name] })
	if strings.EqualFold(atLogin.State, p.State) && strings.EqualFold(atLogin.Config, p.Config) {
		return s
	}
	return refused{s.Name(), fmt.Errorf("a service would not find this shell's folders: unset XDG_STATE_HOME and XDG_CONFIG_HOME, "+
		"and do not change %s", userdirs.Variable)}
}

// refused is a Starter that cannot be used.
type refused struct {
	name  string
	cause error
}

func (r refused) Name() string                         { return r.name }
func (r refused) Check(context.Context) error          { return r.cause }
func (r refused) Enabled() bool                        { return false }
func (r refused) Start(context.Context, string) error  { return r.cause }
func (r refused) Remove(context.Context) error         { return r.cause }
func (r refused) State(context.Context) (State, error) { return State{}, r.cause }
