package sshlogin

import (
	"context"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/crypto/ssh/agent"

	"resonate/internal/folder"
	"resonate/internal/folder/statefile"
)

// Settings are what the user's commands have said about the logins of a folder. They are a file in its node's state
// directory, which only commands write. The node reads it for each login, and sends none of it to a peer.
type Settings struct {
	Ways map[string]Way `json:"ways,omitempty"` // by address

	Agent  string    `json:"agent,omitempty"` // SSH_AUTH_SOCK of the user's shell
	Path   []string  `json:"path,omitempty"`  // the directories in the PATH of the user's shells, the latest first
	Handed time.Time `json:"handed"`          // when a shell last handed these over; earlier refusals no longer count
}

// A Way is how the machine at an address is reached and treated.
type Way struct {
	Via        []string `json:"via,omitempty"` // for exec:, the command to which "sh -c SCRIPT" is appended
	Dir        string   `json:"dir,omitempty"` // where that runs
	Disposable bool     `json:"disposable,omitempty"`

	// Env has the selecting variables of the user's shell. Unless it is nil, they replace all those of this process.
	Env map[string]string `json:"env,omitzero"`
}

// selectingPrefixes begin the names of the variables by which tools choose a cluster, an engine or an account. Other
// variables are not stored, because they may hold unrelated secrets.
var selectingPrefixes = strings.Fields(`KUBE DOCKER_ CONTAINER PODMAN_ COMPOSE_ NERDCTL_ LIMA_ COLIMA_ INCUS_ LXD_ VAGRANT_ NOMAD_
	AWS_ CLOUDSDK_ GOOGLE_APPLICATION_CREDENTIALS AZURE_ FLY_ TELEPORT_`)

func isSelecting(variable string) bool {
	return slices.ContainsFunc(selectingPrefixes, func(prefix string) bool { return strings.HasPrefix(strings.ToUpper(variable), prefix) })
}

// ShellEnv returns Way.Env for the shell that has started this process. If env has not even a PATH, there is none, and
// the result is nil.
func ShellEnv(env func(string) string) map[string]string {
	if env("PATH") == "" {
		return nil
	}
	selecting := map[string]string{}
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); isSelecting(name) && env(name) != "" {
			selecting[name] = env(name)
		}
	}
	return selecting
}

// Load reads the settings of the node with a state directory. If that is "", there are none. Nor are there in
// that of a carried folder, which anybody may have written.
func Load(state string) (s Settings, err error) {
	if state == "" || strings.Contains(filepath.ToSlash(state), "/"+folder.StateDir+"/carried/") {
		return s, nil
	}
	if err := statefile.Logins.LoadJSON(state, &s); err != nil {
		return Settings{}, err
	}
	return s, nil
}

// Save stores the settings in a state directory.
func (s Settings) Save(state string) error { return statefile.Logins.WriteJSON(state, s) }

// maxPath bounds the directories of Settings.Path.
const maxPath = 200

// TakeShell adds the agent and the PATH of a shell. What that lacks stays, so a pass from cron takes nothing away.
// Directories for which synced is true are left out: a peer could put a program there.
func (s *Settings) TakeShell(env func(string) string, synced func(dir string) bool) {
	s.Agent = chooseAgent(env(agentVariable), s.Agent)
	var path []string
	for _, dir := range slices.Concat(filepath.SplitList(env("PATH")), s.Path) {
		if filepath.IsAbs(dir) && !slices.Contains(path, dir) && len(path) < maxPath && !synced(dir) {
			path = append(path, dir)
		}
	}
	s.Path, s.Handed = path, time.Now()
}

const agentVariable = "SSH_AUTH_SOCK"

// agentTime is how long an agent may take to list its keys.
const agentTime = 3 * time.Second

// chooseAgent returns the preferred socket, unless that is "", or only the other has an agent that answers. A socket
// can outlast its agent, and even a reboot.
func chooseAgent(preferred, other string) string {
	if preferred == "" || other != "" && other != preferred && !answers(preferred) && answers(other) {
		return other
	}
	return preferred
}

func answers(socket string) bool {
	conn, err := net.DialTimeout("unix", socket, agentTime)
	if err != nil {
		return false
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(agentTime)) // a forwarded agent hangs when its line is dead
	_, err = agent.NewClient(conn).List()
	return err == nil
}

// command returns a command for a way, with the shell's agent, and with its PATH before that of this process.
func (s Settings) command(ctx context.Context, way Way, argv []string) *exec.Cmd {
	program := argv[0]
	for _, bin := range s.Path {
		if found, err := exec.LookPath(filepath.Join(bin, program)); err == nil && filepath.Base(program) == program {
			program = found
			break
		}
	}
	cmd := exec.CommandContext(ctx, program, argv[1:]...)
	if cmd.Args[0] = argv[0]; exists(way.Dir) {
		cmd.Dir = way.Dir
	}
	path := slices.Concat(s.Path, filepath.SplitList(os.Getenv("PATH")))
	cmd.Env = append(cmd.Environ(), "PATH="+strings.Join(path, string(filepath.ListSeparator)))
	if way.Env != nil {
		cmd.Env = slices.DeleteFunc(cmd.Env, isSelecting)
	}
	for name, value := range way.Env {
		cmd.Env = append(cmd.Env, name+"="+value)
	}
	if exists(s.Agent) { // after a reboot, the agent of this process is the better guess
		cmd.Env = append(cmd.Env, agentVariable+"="+chooseAgent(s.Agent, os.Getenv(agentVariable)))
	}
	return cmd
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

type settingsKey struct{}

// WithSettings returns a context in which logins use the settings that load returns.
func WithSettings(ctx context.Context, load func() (Settings, error)) context.Context {
	return context.WithValue(ctx, settingsKey{}, load)
}

// WithState is WithSettings for those in a state directory.
func WithState(ctx context.Context, state string) context.Context {
	return WithSettings(ctx, func() (Settings, error) { return Load(state) })
}

// SettingsOf returns the settings of a context.
func SettingsOf(ctx context.Context) (Settings, error) {
	if load, ok := ctx.Value(settingsKey{}).(func() (Settings, error)); ok {
		return load()
	}
	return Settings{}, nil
}

// IsDisposable reports whether the settings of a context mark the machine at an address as one that may be thrown away.
func IsDisposable(ctx context.Context, addr string) bool {
	s, _ := SettingsOf(ctx) // the login reports the error
	return s.Ways[addr].Disposable
}
