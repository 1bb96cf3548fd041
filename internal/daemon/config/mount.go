package config

import (
	"flag"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"resonate/fusefs"
	"resonate/internal/engine/replica"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
)

// MountAuto selects the mountpoint DIR-resonate, beside the folder.
const MountAuto = "auto"

// mountSettings are the settings of the FUSE mount.
type mountSettings struct {
	Path       string // "": there is none
	ReadOnly   bool
	AllowOther bool
	Wait       Duration
	Publish    publishLevel
	Lazy       bool
	Cache      size
}

func (m *mountSettings) define(set *flag.FlagSet) {
	m.Wait = Duration(10 * time.Second)
	set.StringVar(&m.Path, "mount", "", "also mount the folder at this `path`, where flock works across machines; auto means DIR-resonate")
	set.BoolVar(&m.ReadOnly, "mount-readonly", false, "make the mount read-only")
	set.BoolVar(&m.AllowOther, "allow-other", false, "let other users of this machine access the mount")
	set.Var(&m.Wait, "lock-timeout", "a write in the mount waits up to this `time` for another machine's lock")
	set.BoolVar(&m.Lazy, "lazy", false, "download a file only when a program reads it in the mount; needs -mount")
	m.Cache = 10 << 30
	set.Var(&m.Cache, "cache-size", "with -lazy, the maximum `size` of the cache; 0 means no limit")
	set.TextVar(&m.Publish, "publish", publishLevel(replica.ReachPeer), "`where` a file must be stored before fsync returns in the mount: local, peer or majority")
}

// publishLevel is a flag value: where a file must be before fsync returns.
type publishLevel replica.SyncLevel

var reachNames = []string{replica.ReachPeer: "peer", replica.ReachLocal: "local", replica.ReachMost: "majority"}

func (p publishLevel) MarshalText() ([]byte, error) { return []byte(reachNames[p]), nil }

func (p *publishLevel) UnmarshalText(text []byte) error {
	i := slices.Index(reachNames, string(text))
	if i < 0 {
		return fmt.Errorf("want %s", strings.Join(reachNames, ", "))
	}
	*p = publishLevel(i)
	return nil
}

// Mountpoint returns the mountpoint of a folder.
func (m *mountSettings) Mountpoint(dir string) (string, error) {
	if m.Path == MountAuto {
		return dir + "-resonate", nil
	}
	at, err := filepath.Abs(m.Path)
	if err != nil {
		return "", fmt.Errorf("find %s: %w", display.Name(m.Path), err)
	}
	inside := func(a, b string) bool { rel, err := filepath.Rel(a, b); return err == nil && filepath.IsLocal(rel) }
	if inside(dir, at) || inside(at, dir) {
		return "", failure.Usage{Command: "daemon", Cause: fmt.Sprintf("the mount %s and the folder %s must not contain each other", display.Name(at), display.Name(dir)),
			Remedy: "choose a mount point outside the folder, such as -mount auto"}
	}
	return at, nil
}

// checkMount validates the mount settings, and refuses a folder that is inside a mount.
func (s *Settings) checkMount() error {
	if real, err := filepath.EvalSymlinks(s.Dir); err == nil && fusefs.Holds(real) {
		return failure.Usage{Command: "daemon", Cause: display.Name(s.Dir) + " is inside the mount of a synced folder", Remedy: "specify the folder itself with -dir"}
	}
	if s.Mount.Path == "" && s.Mount.Lazy && !s.from["lazy"].inherited { // the folder stays lazy, whoever opens it
		return failure.Usage{Command: "daemon", Cause: s.sourceOf("lazy") + " needs a mount: reads cannot be detected in the plain folder", Remedy: "add -mount auto"}
	}
	if s.Mount.Path == "" {
		return nil
	}
	_, err := s.Mount.Mountpoint(s.Dir)
	return err
}
