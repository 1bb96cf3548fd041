package config

import (
	"runtime"

	"resonate/internal/ui/failure"
)

// checkSystem refuses the settings that this system has no code for.
func (s *Settings) checkSystem() error { return s.checkOn(runtime.GOOS) }

func (s *Settings) checkOn(system string) error {
	for _, setting := range []struct {
		key, remedy string
		used        bool
	}{
		{"lazy", "omit it, and keep only some directories with: resonate select", s.Mount.Lazy},
		{"mount", "omit it, and lock files with: resonate lock", s.Mount.Path != ""},
		{"keep-owner", "omit it; the other machines keep their owners", s.KeepOwner},
		{"file-mode", "omit it; new files get the rights that their directory passes on", s.FileMode != 0},
		{"dir-mode", "omit it; new directories get the rights that their parent passes on", s.DirMode != 0},
		{"discover", "omit it, and pair with: resonate invite", s.Discover},
	} {
		if setting.used && system == "windows" {
			return failure.Usage{Command: "daemon", Cause: s.sourceOf(setting.key) + " is not available on Windows", Remedy: setting.remedy}
		}
	}
	return nil
}
