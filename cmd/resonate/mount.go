package main

import (
	"cmp"
	"context"
	"encoding"
	"flag"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"resonate/fusefs"
	"resonate/node"
	"resonate/replica"
)

// mountAuto is the mountpoint beside the folder, with -resonate behind its name.
const mountAuto = "auto"

// mountSettings are the daemon's flags about the mount.
type mountSettings struct {
	at         string // "": there is none
	readOnly   bool
	allowOther bool
	wait       duration
	publish    publishing
	lazy       bool
	cache      size
}

func (m *mountSettings) define(set *flag.FlagSet) {
	m.wait = duration(10 * time.Second)
	set.StringVar(&m.at, "mount", "", "show the folder at this `path`, too, where a file is locked before it is changed; auto: at DIR-resonate, beside it")
	set.BoolVar(&m.readOnly, "mount-readonly", false, "have nothing be changed through the mount")
	set.BoolVar(&m.allowOther, "allow-other", false, "let other users of this machine into the mount, too")
	set.Var(&m.wait, "lock-timeout", "have a write through the mount wait for this `time` for another machine's lock")
	set.BoolVar(&m.lazy, "lazy", false, "fetch a file's content when a program reads it in the mount, not before; needs -mount")
	m.cache = 10 << 30
	set.Var(&m.cache, "cache-size", "with -lazy, keep at most this `size` of files here that another machine has; 0: any")
	set.TextVar(&m.publish, "publish", publishing(replica.ReachPeer), "`where` a file is to be before fsync returns in the mount: local, peer or majority")
}

// publishing is how far fsync waits, as flags say it.
type publishing replica.Reach

var (
	_ encoding.TextMarshaler   = publishing(0)
	_ encoding.TextUnmarshaler = (*publishing)(nil)
)

var reachNames = []string{replica.ReachPeer: "peer", replica.ReachLocal: "local", replica.ReachMost: "majority"}

func (p publishing) MarshalText() ([]byte, error) { return []byte(reachNames[p]), nil }

func (p *publishing) UnmarshalText(text []byte) error {
	for i, name := range reachNames {
		if name == string(text) {
			*p = publishing(i)
			return nil
		}
	}
	return fmt.Errorf("want %s", strings.Join(reachNames, ", "))
}

// place returns the mountpoint of a folder.
func (m *mountSettings) place(dir string) (string, error) {
	if m.at == mountAuto {
		return dir + "-resonate", nil
	}
	at, err := filepath.Abs(m.at)
	if err != nil {
		return "", fmt.Errorf("find %s: %w", shown(m.at), err)
	}
	inside := func(a, b string) bool { rel, err := filepath.Rel(a, b); return err == nil && filepath.IsLocal(rel) }
	if inside(dir, at) || inside(at, dir) {
		return "", usageError{command: daemonName, cause: fmt.Sprintf("the mount %s and the folder %s lie in each other", shown(at), shown(dir)),
			remedy: "name a mountpoint beside the folder, such as -mount auto"}
	}
	return at, nil
}

// checkMount tells what is wrong with the mount, or with the folder if that lies in one.
func (s *settings) checkMount() error {
	if real, err := filepath.EvalSymlinks(s.dir); err == nil && fusefs.Holds(real) {
		return usageError{command: daemonName, cause: shown(s.dir) + " lies in the mount of a folder that is synced", remedy: "name the folder itself with -dir"}
	}
	if s.mount.at == "" && s.mount.lazy {
		return usageError{command: daemonName, cause: s.named("lazy") + " needs a mount: in the plain folder nothing tells that a file is read", remedy: "add -mount auto"}
	}
	if s.mount.at == "" {
		return nil
	}
	_, err := s.mount.place(s.dir)
	return err
}

// serveMount mounts the folder, and unmounts it when ctx ends.
func serveMount(ctx context.Context, s *settings, n *node.Node, log *slog.Logger) error {
	at, err := s.mount.place(s.dir)
	if err != nil {
		return err
	}
	folder := n.Mounted(replica.Reach(s.mount.publish))
	var far fusefs.Far
	if s.mount.lazy {
		far = folder
	}
	m, err := fusefs.New(fusefs.Options{
		Dir: at, Store: s.dir, Folder: folder, Far: far, Inodes: folder.InodesFile(),
		ReadOnly: s.mount.readOnly, AllowOther: s.mount.allowOther,
		WriteWait: time.Duration(s.mount.wait), NameWait: cmp.Or(min(nameWait, time.Duration(s.mount.wait)), nameWait), Log: log,
	})
	if err != nil {
		return err
	}
	log.Info("Mounted at "+at, "dir", s.dir)
	var ends sync.WaitGroup
	ends.Go(func() { folder.Run(ctx) })
	defer ends.Wait()
	return m.Run(ctx)
}
