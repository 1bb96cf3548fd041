//go:build unix

package userdirs

import "path/filepath"

// Variable names the environment variable from which the defaults for state and configuration come.
const Variable = "HOME"

func defaults(env func(string) string) Dirs {
	home := env(Variable)
	if home == "" {
		return Dirs{}
	}
	return Dirs{Home: home, State: filepath.Join(home, ".local/state"), Config: filepath.Join(home, ".config")}
}
