// Package farside prepares the machine at an ssh:// address: it finds out what is there, copies this program to it, and
// creates the folder.
package farside

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"resonate/folder"
	"resonate/node"
)

// Target is where Copy puts the program. Every later login looks there.
const Target = "~/.local/bin/resonate"

// A Folder is the state of the folder on the other machine.
type Folder string

// The states of a folder.
const (
	Missing Folder = "missing"
	Empty   Folder = "empty"
	Full    Folder = "full"
)

// Facts describe the other machine.
type Facts struct {
	Platform   string // GOOS/GOARCH, or uname's words where Go has none
	HasProgram bool
	Folder     Folder
	Syncthing  bool     // the folder has a .stignore, and is not synced yet, nor has rules for resonate
	Shared     [16]byte // the ID under which the folder is shared; zero if it is not, or that is unknown
	NoParent   bool     // the directory above the folder is missing too
}

// Platform is this program's.
const Platform = runtime.GOOS + "/" + runtime.GOARCH

const (
	probeWord     = "resonate-probe "
	syncthingWord = "resonate-probe-stignore"
	noParent      = "no-parent"    // the probe's word for a Missing folder with Facts.NoParent
	probeEnd      = "resonate-end" // follows the folder's marker
	probeScript   = `p=no; command -v resonate >/dev/null && p=yes; f=missing; [ -d "$(dirname -- "$1")" ] || f=` + noParent + `; ` +
		`if [ -e "$1" ]; then f=full; l=$(ls -A -- "$1") && case $l in ""|.resonate) f=empty; esac; fi; ` +
		`echo; echo "` + probeWord + `$(uname -s) $(uname -m) $p $f"; head -c 4096 2>/dev/null <"$1/` + folder.MarkerPath + `"; echo; echo ` + probeEnd + `; ` +
		`if [ -e "$1/.stignore" ] && [ ! -e "$1/.resonateignore" ] && [ ! -e "$1/.resonate" ]; then echo ` + syncthingWord + `; fi`
	// commandTime limits a login that copies nothing.
	commandTime = 30 * time.Second
)

// Probe logs in and reports what is there. It changes nothing.
func Probe(ctx context.Context, addr string) (Facts, error) {
	out, err := run(ctx, addr, probeScript, nil)
	var facts Facts
	if err == nil {
		facts, err = parseProbe(out)
	}
	if err != nil && ctx.Err() == nil && !errors.As(err, new(loginError)) && isWindows(ctx, addr) {
		err = ErrWindows
	}
	return facts, err
}

// ErrWindows means that the login has a shell of Windows.
var ErrWindows = errors.New("that machine runs Windows, and a login over ssh needs sh there")

// systemQuestion prints Windows_NT in cmd.exe and in PowerShell, whose error messages depend on the language.
const systemQuestion = "echo %OS% $env:OS"

func isWindows(ctx context.Context, addr string) bool {
	argv, err := node.LoginCommand(addr, "")
	if err != nil {
		return false
	}
	argv[len(argv)-1] = systemQuestion
	out, _ := login(ctx, addr, argv, nil) // a failure prints nothing
	return strings.Contains(out, "Windows_NT")
}

// parseProbe finds the probe's line among whatever else a login prints.
func parseProbe(out string) (Facts, error) {
	_, line, _ := strings.Cut(out, "\n"+probeWord)
	line, rest, _ := strings.Cut(line, "\n")
	words := strings.Fields(line)
	if len(words) != 4 || !slices.Contains([]Folder{Missing, Empty, Full, noParent}, Folder(words[3])) {
		return Facts{}, fmt.Errorf("unexpected answer %.80q: the login must be able to run sh", out)
	}
	f := Facts{Platform: strings.ToLower(words[0]) + "/" + architecture(words[1]), HasProgram: words[2] == "yes", Folder: Folder(words[3])}
	f.Syncthing = strings.Contains(out, syncthingWord)
	marker, _, _ := strings.Cut(rest, "\n"+probeEnd)
	if m, err := folder.ParseMarker(marker); err == nil && m.Folder.Shared {
		f.Shared = m.Folder.ID
	}
	if f.Folder == noParent {
		f.Folder, f.NoParent = Missing, true
	}
	return f, nil
}

// architecture converts the output of uname -m to a GOARCH.
func architecture(machine string) string {
	if machine != "arm64" && strings.HasPrefix(machine, "arm") {
		return "arm"
	}
	renamed := map[string]string{"x86_64": "amd64", "aarch64": "arm64", "loongarch64": "loong64", "i386": "386", "i686": "386"}
	return cmp.Or(renamed[machine], machine)
}

// MakeFolder creates the folder. Its parent must exist.
func MakeFolder(ctx context.Context, addr string) error {
	_, err := run(ctx, addr, `mkdir -- "$1"`, nil)
	return err
}

const doesNotRun = "the copy does not run there"

// copyScript writes its input to a temporary directory beside Target. It renames the file only if it has the SHA-256 in
// $sum, and runs. It never replaces a file.
const copyScript = `fail() { echo "$*" >&2; exit 1; }; d=$HOME/.local/bin; mkdir -p "$d" || exit; ` +
	`if [ -e "$d/resonate" ] || [ -L "$d/resonate" ]; then fail "$d/resonate exists, but cannot be run: repair or remove it"; fi; ` +
	`w=$(mktemp -d "$d/.resonate.XXXXXX") || exit; t=$w/resonate; ` +
	`clean() { rm -f "$t"; rmdir "$w"; }; trap clean EXIT; trap "exit 1" HUP INT PIPE TERM; ` +
	`cat >"$t" || exit; ` +
	`s=$({ sha256sum <"$t" || shasum -a 256 <"$t" || sha256 <"$t" || openssl dgst -sha256 <"$t"; } 2>/dev/null) || ` +
	`fail "the copy cannot be verified: there is no sha256sum, shasum, sha256 or openssl"; ` +
	`case $s in *$sum*) ;; *) fail "the copy is damaged: its SHA-256 differs"; esac; ` +
	`chmod 755 "$t" || exit; v=$("$t" version 2>&1) || fail "` + doesNotRun + `:" $v; ` +
	`sync "$t" 2>/dev/null; mv "$t" "$d/resonate"`

// Copy copies the program file to Target.
func Copy(ctx context.Context, addr, program string) error {
	data, err := os.ReadFile(program)
	if err != nil {
		return err
	}
	_, err = run(ctx, addr, fmt.Sprintf("sum=%x; %s", sha256.Sum256(data), copyScript), bytes.NewReader(data))
	return err
}

// CopyRemedy returns what to do after an error of Copy.
func CopyRemedy(err error) string {
	info, ok := debug.ReadBuildInfo()
	return copyRemedy(err, ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "CGO_ENABLED", Value: "1"}))
}

func copyRemedy(err error, cgo bool) string {
	if cgo && strings.Contains(err.Error(), doesNotRun) {
		return "this program needs this machine's C library: build it with CGO_ENABLED=0 and try again, or install a release there"
	}
	return "install it there by hand"
}

// run runs a script there, and returns the end of its output. With input it has no time limit, but ssh gives up on a
// machine that stops answering.
func run(ctx context.Context, addr, script string, input io.Reader) (string, error) {
	argv, err := node.LoginCommand(addr, script)
	if err != nil {
		return "", err
	}
	return login(ctx, addr, argv, input)
}

// A loginError means that ssh itself has failed, so that nothing has run there.
type loginError struct{ error }

func (e loginError) Unwrap() error { return e.error }

// exitSSH is the exit code of ssh for its own errors.
const exitSSH = 255

// login is run for a command line of ssh.
func login(ctx context.Context, addr string, argv []string, input io.Reader) (string, error) {
	if input == nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, commandTime, fmt.Errorf("ssh: no answer for %v", commandTime))
		defer cancel()
	}
	var out, words tail
	cmd := exec.CommandContext(ctx, argv[0], append([]string{"-o", "ServerAliveInterval=10"}, argv[1:]...)...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = input, &out, &words
	cmd.WaitDelay = time.Second / 4 // a master for shared connections may keep the pipes open
	err := cmd.Run()
	lines := strings.Split(strings.TrimSpace(string(words)), "\n")
	switch last := lines[len(lines)-1]; {
	case err == nil || errors.Is(err, exec.ErrWaitDelay):
		return string(out), nil
	case ctx.Err() != nil:
		return "", loginError{context.Cause(ctx)}
	case last != "":
		err = node.ExplainLogin(addr, errors.New(strings.TrimSpace(last)))
	default:
		err = fmt.Errorf("ssh: %w", err)
	}
	if cmd.ProcessState == nil || cmd.ProcessState.ExitCode() == exitSSH {
		err = loginError{err}
	}
	return "", err
}

// maxOutput is how many bytes a tail keeps.
const maxOutput = 4 << 10

// tail keeps the end of what is written to it.
type tail []byte

func (t *tail) Write(p []byte) (int, error) {
	*t = append(*t, p...)
	*t = (*t)[max(0, len(*t)-maxOutput):]
	return len(p), nil
}
