package config

import (
	"encoding"
	"flag"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"resonate/cmd/resonate/internal/display"
	"resonate/cmd/resonate/internal/failure"
	"resonate/fusefs"
	"resonate/replica"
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
	set.StringVar(&m.Path, "mount", "", "show the folder at this `path`, too, where a file is locked before it is changed; auto: at DIR-resonate, beside it")
	set.BoolVar(&m.ReadOnly, "mount-readonly", false, "have nothing be changed through the mount")
	set.BoolVar(&m.AllowOther, "allow-other", false, "let other users of this machine into the mount, too")
	set.Var(&m.Wait, "lock-timeout", "have a write through the mount wait for this `time` for another machine's lock")
	set.BoolVar(&m.Lazy, "lazy", false, "fetch a file's content when a program reads it in the mount, not before; needs -mount")
	m.Cache = 10 << 30
	set.Var(&m.Cache, "cache-size", "with -lazy, keep at most this `size` of files here that another machine has; 0: any")
	set.TextVar(&m.Publish, "publish", publishLevel(replica.ReachPeer), "`where` a file is to be before fsync returns in the mount: local, peer or majority")
}

// publishLevel is a flag value: where a file must be before fsync returns.
type publishLevel replica.Reach

var (
	_ encoding.TextMarshaler   = publishLevel(0)
	_ encoding.TextUnmarshaler = (*publishLevel)(nil)
)

var reachNames = []string{replica.ReachPeer: "peer", replica.ReachLocal: "local", replica.ReachMost: "majority"}

func (p publishLevel) MarshalText() ([]byte, error) { return []byte(reachNames[p]), nil }

func (p *publishLevel) UnmarshalText(text []byte) error {
	for i, name := range reachNames {
		if name == string(text) {
			*p = publishLevel(i)
			return nil
		}
	}
	return fmt.Errorf("want %s", strings.Join(reachNames, ", "))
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
		return "", failure.Usage{Command: "daemon", Cause: fmt.Sprintf("the mount %s and the folder %s lie in each other", display.Name(at), display.Name(dir)),
			Remedy: "name a mountpoint beside the folder, such as -mount auto"}
	}
	return at, nil
}

// checkMount validates the mount settings, and refuses a folder that is inside a mount.
func (s *Settings) checkMount() error {
	if real, err := filepath.EvalSymlinks(s.Dir); err == nil && fusefs.Holds(real) {
		return failure.Usage{Command: "daemon", Cause: display.Name(s.Dir) + " lies in the mount of a folder that is synced", Remedy: "name the folder itself with -dir"}
	}
	if s.Mount.Path == "" && s.Mount.Lazy {
		return failure.Usage{Command: "daemon", Cause: s.sourceOf("lazy") + " needs a mount: in the plain folder nothing tells that a file is read", Remedy: "add -mount auto"}
	}
	if s.Mount.Path == "" {
		return nil
	}
	_, err := s.Mount.Mountpoint(s.Dir)
	return err
}
