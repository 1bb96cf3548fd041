// Package config holds the daemon's settings. Each setting is a flag, a RESONATE_ variable and a key of a TOML file, in
// that order of precedence. The package defines, reads, validates, compares and writes them.
//
// unsupported.go has the settings that Windows refuses.
package config

import (
	"cmp"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"resonate/internal/engine/replica"
	"resonate/internal/reconcile"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
	"resonate/internal/ui/patterns"
)

// defaultPort is the port that a daemon listens on without -port.
const defaultPort = 7373

// Settings are the daemon's settings.
type Settings struct {
	Flags *flag.FlagSet     // the flags that hold these settings
	from  map[string]origin // the source of each setting that is not at its default

	Config string // the value of -config
	File   File   // the file that it names, once that is read

	Dir         string
	Port        Port
	Listen      ListenAddress
	Peers       peerList
	Relay       RelayAddress
	Exclude     patternList
	Hold        burst
	HistoryAge  Duration
	HistorySize size
	MaxSend     rate
	MaxRecv     rate
	Scans       scanInterval
	Discover    bool
	Session     sessionLength
	Site        siteName
	Mode        replica.Mode
	Partition   replica.Partition
	Conflict    reconcile.Policy
	MarkLocked  bool
	KeepOwner   bool
	FileMode    fileMode
	DirMode     dirMode
	Fresh       bool
	HTTP        HTTPAddress
	HTTPKeys    string
	Mount       mountSettings
	Witness     bool // set by "resonate witness", which also chooses the directory
	Inviting    bool // set by "resonate invite"
	LogLevel    slog.Level
	LogJSON     bool
}

// Define adds the daemon's flags to set, and returns the settings that they fill.
func Define(set *flag.FlagSet) *Settings {
	s := &Settings{
		Flags: set, from: map[string]origin{}, Port: defaultPort, Listen: listenAuto,
		Hold: burst{Files: reconcile.DefaultBurst.Files, Share: reconcile.DefaultBurst.Share}, HistoryAge: Duration(30 * display.Day), HistorySize: 10 << 30,
		Session: sessionLength(30 * time.Second), Scans: scanInterval(replica.DefaultScanInterval),
	}
	set.StringVar(&s.Dir, "dir", "", "the `folder` to sync; required")
	set.Var(&s.Port, "port", "listen on this TCP `port`; 0 picks a free one")
	set.Var(&s.Listen, "listen", "listen on this `address`; auto: loopback only, and all addresses after the first invite or join")
	set.Var(&s.Peers, "peer", "connect to this `host:port`, or through ssh to USER@HOST:PATH; may be repeated")
	set.Var(&s.Relay, "relay", "use the relay at this `address` from now on; off stops that")
	set.Var(&s.Exclude, "exclude", "ignore files that match this `pattern` on this machine from now on; may be repeated")
	set.Var(&s.Hold, "hold", "require approval for a change that deletes or rewrites more than these `files/share%` of the folder; off disables that")
	set.Var(&s.HistoryAge, "history-age", "keep replaced and deleted files for this `time`")
	set.Var(&s.HistorySize, "history-size", "the maximum `size` of the history")
	set.Var(&s.MaxSend, "max-send", "limit uploads to this `size` per second")
	set.Var(&s.MaxRecv, "max-recv", "limit downloads to this `size` per second")
	set.Var(&s.Scans, "scan-interval", "the `time` between scans for changes that the system does not report, or off")
	set.BoolVar(&s.Discover, "discover", false, "always look for members on the local network, not only for missing ones; -discover=false never looks")
	set.Var(&s.Session, "session", "this machine's locks expire when it is unreachable for this `time`")
	set.Var(&s.Site, "site", "the `name` of this machine's location; a change is sent to each other location only once")
	set.TextVar(&s.Mode, "mode", replica.Both, "the sync `direction`: both, send or receive")
	set.TextVar(&s.Partition, "partition", replica.Writable, "the `policy` while locks are unavailable: writable (sync local changes) or readonly (they wait)")
	set.TextVar(&s.Conflict, "conflict", reconcile.KeepMerged, "the `policy` for conflicts: merge (merge text, else keep both), copy (keep both) or latest (the newer one wins)")
	set.BoolVar(&s.MarkLocked, "mark-locked", false, "make files that others have locked read-only in the folder")
	set.BoolVar(&s.KeepOwner, "keep-owner", false, "sync owners, groups, setuid bits and capabilities; needs root")
	set.Var(&s.FileMode, "file-mode", "give incoming files this `mode`, such as 0664")
	set.Var(&s.DirMode, "dir-mode", "give incoming directories this `mode`, such as 2775")
	set.BoolVar(&s.Fresh, "fresh", false, "discard the sync state, and start as a new member; no files are deleted")
	set.Var(&s.HTTP, "http", "serve the HTTP API at this loopback `host:port`, or to other machines at https://ADDRESS:PORT")
	set.StringVar(&s.HTTPKeys, "http-keys", "", "share the tokens and certificate for -http with this `folder`")
	s.Mount.define(set)
	set.TextVar(&s.LogLevel, "log-level", slog.LevelInfo, "the minimum log `level`: debug, info, warn or error")
	set.BoolVar(&s.LogJSON, "log-json", false, "log as JSON lines")
	return s
}

// New returns the default settings, with their own flag set.
func New() *Settings {
	set := flag.NewFlagSet("daemon", flag.ContinueOnError)
	set.SetOutput(io.Discard)
	return Define(set)
}

// Clone returns a copy of s with its own flag set.
func (s *Settings) Clone() *Settings {
	c := New()
	set := c.Flags
	*c = *s
	c.Flags, c.from = set, maps.Clone(s.from)
	return c
}

// AnyPort reports whether another port may be used if the default one is taken. A witness may not, because its state is
// stored by port.
func (s *Settings) AnyPort() bool {
	return s.Port == defaultPort && s.from["port"].from == "" && !s.Witness
}

// Check validates the settings and the folder, and makes their paths absolute.
func (s *Settings) Check() error {
	if err := s.Resolve(); err != nil {
		return err
	}
	return cmp.Or(s.checkSystem(), s.checkOwner(os.Geteuid()), locate.CheckDirectory(s.Dir), s.checkMount())
}

// Validate checks the settings, but not whether the folder exists. Call it after Resolve.
func (s *Settings) Validate() error {
	return cmp.Or(s.checkSystem(), s.checkOwner(os.Geteuid()), s.checkMount())
}

// Resolve makes the settings independent of the working directory.
func (s *Settings) Resolve() error {
	if s.Dir == "" {
		remedy := "specify it with -dir: resonate -dir DIR"
		if s.File.Path != "" {
			remedy = `add a line such as dir = "~/shared"`
		}
		return failure.Usage{Cause: "no folder was given", Remedy: remedy}
	}
	paths := []*string{&s.Dir, &s.HTTPKeys}
	if s.Mount.Path != MountAuto {
		paths = append(paths, &s.Mount.Path)
	}
	for _, path := range paths {
		if *path == "" {
			continue
		}
		abs, err := locate.Abs(*path)
		if err != nil {
			return fmt.Errorf("find folder %s: %w", display.Name(*path), err)
		}
		*path = abs
	}
	return s.resolveExclude()
}

// resolveExclude converts the paths that -exclude has on a command line to patterns. A configuration file has no
// working directory, so there only a path that starts with ./ or / is converted, from the top of the folder.
func (s *Settings) resolveExclude() (err error) {
	s.Exclude = slices.Clone(s.Exclude)
	for i, p := range s.Exclude {
		if s.from["exclude"].from == fromFile && !filepath.IsAbs(p) {
			if rest, ok := strings.CutPrefix(p, "./"); ok {
				s.Exclude[i] = "/" + rest
			}
		} else if s.Exclude[i], err = patterns.FromOperand(s.Dir, p); err != nil {
			return err
		}
	}
	return nil
}

func (s *Settings) checkOwner(user int) error {
	if !s.KeepOwner || user == 0 {
		return nil
	}
	return failure.Usage{
		Command: "daemon", Cause: s.sourceOf("keep-owner") + " needs root, because only root can change a file's owner",
		Remedy: "run resonate as root, or omit the flag",
	}
}
