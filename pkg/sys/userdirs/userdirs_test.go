package userdirs

import (
	"strings"
	"testing"
)

func TestAbsoluteXDGVariablesReplaceTheDefaults(t *testing.T) {
	base, other := t.TempDir(), t.TempDir()
	env := map[string]string{Variable: base, "XDG_STATE_HOME": other, "XDG_CONFIG_HOME": "relative"}
	d := Find(func(name string) string { return env[name] })
	if d.State != other || !strings.HasPrefix(d.Config, base) || d.Runtime != "" {
		t.Errorf("Find = %+v", d)
	}
	if d := Find(func(string) string { return "" }); d != (Dirs{}) {
		t.Errorf("Find without variables = %+v", d)
	}
}
