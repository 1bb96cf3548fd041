package runner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"

	"resonate/internal/daemon/config"
	"resonate/internal/daemon/service"
	"resonate/internal/folder"
	"resonate/internal/folder/topdir"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
	"resonate/internal/ui/patterns"
	"resonate/internal/ui/terminal"
	"resonate/pkg/fs/private"
)

// A Role says for what a folder is opened. That decides which recorded settings apply, and what is recorded.
type Role int

const (
	// Daemon is "resonate -dir" or "-config". Its flags replace those of the last daemon. With -dir it takes only the
	// rules from a configuration file.
	Daemon Role = iota
	// Pairing is invite or join. It continues with the record, and adds its flags to those of the last daemon.
	Pairing
	// Pass is "resonate sync". This role and the following ones have a temporary node, which obeys the record, never
	// changes it, and yields to a daemon.
	Pass
	// Temporary is an ssh login or a preview. It dials nobody.
	Temporary
	// Command is held, restore and the like, in a folder without a daemon. It also obeys the flags of the last pass.
	Command
)

func (r Role) temporary() bool { return r >= Pass }

// passive reports whether the node listens only on loopback, and dials nobody.
func (r Role) passive() bool { return r >= Temporary }

// A Folder is a folder with the settings that apply to it. Open is the only way to get one, and only a Folder runs a
// node.
type Folder struct {
	Settings *config.Settings // checked, except that the directory may be missing
	Homes    config.Homes
	Manager  *service.Manager // is notified of the daemon's state; nil: none
	// Portless is set if the node runs only to join. It then takes no port, which the folder would have to keep.
	Portless bool
	// Made and Joining are as in node.Options.
	Made    *topdir.New
	Joining bool
	// ServesPass is set if the node of a login runs only for the peer's pass.
	ServesPass bool

	role   Role
	env    func(string) string
	source source
	record config.File // its path is empty if the folder has none
	// recreated is set if the directory was deleted and created again. It starts as a new node, which its peers fill.
	recreated bool

	hosting *Hosting // nil: the folder does not run in the host
}

// onePass reports whether the node ends with a pass, on either side.
func (f *Folder) onePass() bool { return f.role == Pass || f.ServesPass }

// A source is what the caller has said about the settings.
type source struct {
	flags  *config.Settings
	follow []string // keys that come from the configuration file since "config set" has changed them
}

// Open finds the settings of the folder dir: the flags and variables in flags, which may be nil, and then the folder's
// record as far as the role takes it. dir may be "" if flags names the folder or a configuration. Open changes nothing,
// but restores a marker that git has cleaned away.
func Open(dir string, flags *config.Settings, role Role, env func(string) string) (f *Folder, err error) {
	f = &Folder{role: role, env: env, source: source{flags: config.New()}}
	if flags != nil {
		flags.NoteOrigins(env)
		f.source.flags = flags.Clone()
	}
	given := f.source.flags
	given.Dir = cmp.Or(dir, given.Dir)
	if f.Homes, err = config.FindHomes(env); err != nil {
		if given.Config == "" {
			err = cmp.Or(given.Check(), err)
		}
		return nil, err
	}
	if f.Settings, f.record, err = f.resolve(f.source); err != nil {
		return nil, err
	}
	folder.RestoreCleaned(f.Settings.Dir, f.Homes.State)
	if s := f.Settings; role == Daemon && f.record.Name == "" && len(s.Peers) > 0 && folder.IsRecreated(s.Dir, f.Homes.State) {
		s.Fresh, f.recreated = true, true
	}
	if state := folder.StateElsewhere(f.Settings.Dir, f.Homes.State); state != "" && !f.Settings.Fresh {
		if err := private.CheckRoot(state); err != nil { // the advice below would be wrong
			return nil, err
		}
		return nil, failure.New("open folder "+display.Name(f.Settings.Dir), fmt.Errorf("its state is in %s, which this environment does not name", display.Name(state)),
			"set XDG_STATE_HOME="+display.ShellWord(filepath.Dir(filepath.Dir(state)))+", for ssh logins too; or start a new node with -fresh")
	}
	return f, nil
}

// resolve returns the settings that follow from a source and from the record as it is now, and that record.
func (f *Folder) resolve(from source) (s *config.Settings, record config.File, err error) {
	s, home := from.flags.Clone(), f.env("HOME")
	if err := cmp.Or(s.Load(f.Homes, home), s.Resolve()); err != nil {
		return nil, record, err
	}
	if last, ok := f.Homes.LastPass(s.Dir, home); ok && f.role == Command {
		if err := s.Inherit(last, home, func(string) bool { return true }); err != nil {
			return nil, record, err
		}
	}
	if record = s.File; record.Name == "" && !s.Witness {
		if record, err = f.Homes.Record(s.Dir, home); err != nil {
			return nil, record, err
		}
	}
	if record.Name == "" && f.role == Daemon { // its flags replace the last daemon's
		record = config.File{}
	}
	if record.Path != "" {
		takes := func(key string) bool { return f.takes(key) || slices.Contains(from.follow, key) }
		if err := s.Inherit(record, home, takes); err != nil {
			return nil, record, err
		}
	}
	if err := s.Validate(); err != nil {
		return nil, record, err
	}
	if f.hosting != nil && s.Mount.Path != "" {
		return nil, record, errMount(s.Dir)
	}
	if f.role.temporary() {
		s.Mount.Path, s.HTTP = "", ""
	}
	if f.role.passive() {
		s.Port, s.Listen, s.Discover = 0, "127.0.0.1", false
	}
	if f.role == Command {
		s.LogLevel = slog.LevelError // the command reports what matters
	}
	return s, record, nil
}

// takes reports whether the role takes a key from a record.
func (f *Folder) takes(key string) bool {
	switch {
	case f.role == Daemon:
		return config.IsRule(key)
	case f.role.temporary():
		return key != "log-level" && key != "log-json" // it logs to a person or to cron
	}
	return true
}

// remember records what the role leaves behind. state is the state directory of the node.
func (f *Folder) remember(state string) error {
	if f.Settings.Witness {
		return nil
	}
	err := folder.NoteState(f.Settings.Dir, state)
	if !f.role.passive() { // the user has asked to sync it
		err = errors.Join(err, folder.SetRemoved(state, false))
	}
	if !f.role.temporary() {
		return errors.Join(err, f.Settings.RecordDaemon(state))
	}
	err = errors.Join(err, f.record.CarryOver(state))
	switch {
	case err != nil:
		return err
	case f.role == Pass:
		return f.Settings.RecordPass(state)
	}
	return config.RecordLogin(state)
}

// checkWanted keeps a peer's login from syncing a folder that its user has removed.
func (f *Folder) checkWanted() error {
	dir := f.Settings.Dir
	if f.role != Temporary || !folder.IsRemoved(folder.LastState(dir, f.Homes.State)) {
		return nil
	}
	return fmt.Errorf("folder %s is no longer synced; to sync it again, run on its machine: resonate start %s", display.Name(dir), display.ShellPath(dir))
}

// RememberAsJoined adds the flags of a temporary node to the record, as join does. state is the node's state directory.
func (f *Folder) RememberAsJoined(state string) (err error) {
	joined := *f
	joined.role = Pairing
	if joined.Settings, joined.record, err = joined.resolve(f.source); err != nil {
		return err
	}
	return errors.Join(joined.remember(state), f.remember(state)) // its last user is still the temporary node
}

// CheckKeepsRules fails if a flag contradicts a rule in the configuration file, so that it would not outlast this run.
func (f *Folder) CheckKeepsRules() error {
	if f.record.Name == "" {
		return nil
	}
	s := f.Settings
	for _, key := range s.Overrides(f.record, f.env("HOME")) {
		if config.IsRule(key) {
			return failure.New("", fmt.Errorf("-%s differs from the folder's configuration in %s", key, display.Name(f.record.Path)),
				"change that first: resonate config set "+display.ShellWord(key+"="+s.Value(key))+" -dir "+display.ShellPath(s.Dir))
		}
	}
	return nil
}

// FirstWarning returns what the user should know before the folder top first meets a peer, or "".
func FirstWarning(top string) string { return firstWarning(top, patterns.Foreign(top)) }

// findAndWarn returns the patterns that the folder top takes over from other sync programs, and logs its FirstWarning.
// One search serves both, since the start waits for it.
func findAndWarn(top string, log *slog.Logger) ([]string, error) {
	found, err := patterns.FindForeign(top)
	if err != nil {
		return nil, err
	}
	if warning := firstWarning(top, patterns.DescribeForeign(top, found)); warning != "" {
		log.Warn(warning)
	}
	return found.Patterns, nil
}

// firstWarning adds the hint about a .gitignore to the line about other sync programs, which may be "".
func firstWarning(top, foreign string) string {
	if locate.IsShared(top) {
		return ""
	}
	hint := patterns.GitignoreHint(top)
	if foreign != "" && hint != "" {
		return hint + "; also, " + foreign
	}
	return foreign + hint
}

// announce logs what the user may not expect of this start.
func (f *Folder) announce(log *slog.Logger) {
	s := f.Settings
	if f.role.temporary() {
		return
	}
	if f.recreated {
		log.Info("this folder was deleted and created again: it gets the files of its peers, and nothing is deleted there", "dir", s.Dir)
	}
	if f.role == Daemon {
		for _, flag := range f.Homes.Dropped(s) {
			log.Warn("the folder's last daemon had "+flag+", and this one does not", "remedy", "stop it, and add that flag; resonate start stores flags for every start")
		}
	}
	if f.record.Name == "" {
		return
	}
	if s.File.Path == "" {
		log.Info("the rules in the folder's configuration apply", "file", f.record.Path)
	}
	if keys := s.Overrides(f.record, f.env("HOME")); len(keys) > 0 {
		log.Warn("some flags differ from the folder's configuration, and apply only to this run",
			"flags", strings.Join(keys, " "), "file", f.record.Path, "remedy", "to keep them: resonate config set KEY=VALUE")
	}
}

// ConfirmDropped asks at a terminal before a daemon starts without the direction or a history limit of the last one.
func (f *Folder) ConfirmDropped(ctx context.Context, c terminal.Console) error {
	dropped := strings.Join(f.Homes.Dropped(f.Settings), " ")
	if dropped == "" || !terminal.IsInteractive(c) || locate.HasDaemon(ctx, f.Settings.Dir) {
		return nil
	}
	c.Out = c.Err
	yes, err := terminal.Confirm(ctx, c, fmt.Sprintf("The last daemon of %s had %s.\nStart without that? [y/N] ", display.Name(f.Settings.Dir), dropped))
	if err == nil && !yes {
		err = failure.New("", errors.New("the daemon was not started"), "to keep that setting: resonate start "+display.ShellPath(f.Settings.Dir)+" "+dropped)
	}
	return err
}
