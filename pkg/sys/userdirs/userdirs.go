// Package userdirs finds the user's base directories. resonate keeps its files in a directory "resonate" below each.
package userdirs

import "path/filepath"

// Dirs are the user's base directories. One that cannot be found is "".
type Dirs struct {
	Home          string
	State, Config string // the same on Windows
	Runtime       string
}

// Find reads the directories from the environment. On every system, the variables of the XDG Base Directory
// Specification 0.8 come first. As it requires, relative paths in them are ignored.
func Find(env func(string) string) Dirs {
	d := defaults(env)
	for name, dir := range map[string]*string{"XDG_STATE_HOME": &d.State, "XDG_CONFIG_HOME": &d.Config, "XDG_RUNTIME_DIR": &d.Runtime} {
		if v := env(name); filepath.IsAbs(v) {
			*dir = v
		}
	}
	return d
}
