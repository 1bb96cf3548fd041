// Package remotesetup prepares the machine at the address of a login: it finds out what is there, copies this program
// to it, and creates the folder.
package remotesetup

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"resonate/internal/folder"
	"resonate/internal/folder/topdir"
	"resonate/internal/network/sshlogin"
	"resonate/pkg/sys/process"
	"resonate/pkg/text/quote"
	"resonate/syncproto/sshconn"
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
	Syncthing  bool        // the folder has a .stignore, and is not synced yet, nor has rules for resonate
	Shared     [16]byte    // the ID under which the folder is shared; zero if it is not, or that is unknown
	Mode       topdir.Mode // the folder's
	NoParent   bool        // the directory above the folder is missing too
}

// Platform is this program's.
const Platform = runtime.GOOS + "/" + runtime.GOARCH

const (
	probeWord     = "resonate-probe "
	syncthingWord = "resonate-probe-stignore"
	modeWord      = "resonate-probe-mode "
	noParent      = "no-parent"    // the probe's word for a Missing folder with Facts.NoParent
	probeEnd      = "resonate-end" // follows the folder's marker
	// commandTime limits a login that copies nothing.
	commandTime = 30 * time.Second
)

var probeScript = `p=no; command -v resonate >/dev/null && p=yes; f=missing; [ -d "$(dirname -- "$1")" ] || f=` + noParent + `; ` +
	`if [ -e "$1" ]; then f=full; l=$(ls -A -- "$1") && case $l in ""|.resonate) f=empty; esac; fi; ` +
	`echo; echo "` + probeWord + `$(uname -s) $(uname -m) $p $f"; head -c 4096 2>/dev/null <"$1/` + folder.MarkerPath + `"; echo; echo ` + probeEnd + `; ` +
	`if [ -e "$1/.stignore" ] && [ ! -e "$1/.resonateignore" ] && [ ! -e "$1/.resonate" ]; then echo ` + syncthingWord + `; fi; ` +
	`echo "` + modeWord + `$(ls -ldL -- "$1" 2>/dev/null | head -n 1 | cut -c 1-11)"`

// Probe logs in and reports what is there. It changes nothing.
func Probe(ctx context.Context, addr string) (Facts, error) {
	out, err := ask(ctx, sshlogin.Request{Address: addr, Kind: sshlogin.Probe, Script: probeScript})
	var facts Facts
	if err == nil {
		facts, err = parseProbe(out)
	}
	if err != nil && ctx.Err() == nil && !errors.As(err, new(loginError)) && !sshlogin.IsExec(addr) && isWindows(ctx, addr) {
		err = ErrWindows
	}
	return facts, err
}

// ErrWindows means that the login has a shell of Windows.
var ErrWindows = errors.New("that machine runs Windows, and a login over ssh needs sh there")

// systemQuestion prints Windows_NT in cmd.exe and in PowerShell, whose error messages depend on the language.
const systemQuestion = "echo %OS% $env:OS"

func isWindows(ctx context.Context, addr string) bool {
	a, err := sshlogin.Parse(addr)
	if err != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, commandTime)
	defer cancel()
	out, _ := login(ctx, a, systemQuestion, nil, maxAnswer) // a failure prints nothing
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
	marker, rest, _ := strings.Cut(rest, "\n"+probeEnd)
	_, listed, _ := strings.Cut(rest, modeWord)
	listed, _, _ = strings.Cut(listed, "\n")
	f.Mode = topdir.ParseListed(listed)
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

// MakeFolder creates the folder for a sender with a mode. Its parent must exist.
func MakeFolder(ctx context.Context, addr string, sender topdir.Mode) error {
	r := sshlogin.Request{
		Address: addr, Kind: sshlogin.MakeWithMode, Argument: binary.BigEndian.AppendUint16(nil, uint16(sender)), Script: mkdirScript(sender),
	}
	_, err := ask(ctx, r)
	if err != nil && strings.Contains(err.Error(), unknownRequest) { // it is too old, which only a session says clearly
		_, err = ask(sshlogin.NewContext(ctx, nil), r)
	}
	return err
}

func mkdirScript(sender topdir.Mode) string {
	return fmt.Sprintf(`mkdir -m %o -- "$1"`, sender.ForNew())
}

const unknownRequest = "unknown request"

// Answer is the remote side of Probe and MakeFolder, for the folder dir.
func Answer(ctx context.Context, kind sshlogin.Kind, dir string, stream io.ReadWriter) error {
	var script string
	switch kind {
	case sshlogin.Probe:
		script = probeScript
	case sshlogin.MakeWithMode:
		var sender uint16
		if err := binary.Read(stream, binary.BigEndian, &sender); err != nil {
			return fmt.Errorf("read the mode of the new folder: %w", err)
		}
		script = mkdirScript(topdir.Mode(sender))
	default:
		return fmt.Errorf(unknownRequest+" %q: upgrade resonate on the machine with the older version", kind)
	}
	var words sshconn.Tail
	cmd := exec.CommandContext(ctx, "sh", "-c", script, "sh", dir)
	cmd.Stdout, cmd.Stderr = stream, &words
	if err := cmd.Run(); err != nil {
		return errors.New(cmp.Or(words.Reason(), err.Error()))
	}
	return nil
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
	a, err := sshlogin.Parse(addr)
	if err == nil {
		_, err = login(ctx, a, a.Script(fmt.Sprintf("sum=%x; %s", sha256.Sum256(data), copyScript)), data, maxAnswer)
	}
	return err
}

// goPlatform matches what may be a platform of Go. The other machine has named it, and it becomes part of a path.
var goPlatform = regexp.MustCompile(`^([a-z0-9]+)/([a-z0-9]+)$`)

// Program returns the file to copy to a machine of a platform: this program, or else resonate-OS-ARCH beside it.
func Program(platform string) (string, error) {
	self, err := os.Executable()
	if err != nil || platform == Platform {
		return self, err
	}
	m := goPlatform.FindStringSubmatch(platform)
	if m == nil {
		return "", fmt.Errorf("that machine is %q, for which resonate cannot be built", platform)
	}
	other := filepath.Join(filepath.Dir(self), "resonate-"+m[1]+"-"+m[2])
	if _, err := os.Stat(other); err != nil {
		return "", fmt.Errorf("that machine is %s, and this program is for %s; install it there, or run in resonate's source: "+
			"CGO_ENABLED=0 GOOS=%s GOARCH=%s go build -o %s ./cmd/resonate", platform, Platform, m[1], m[2], quote.ShellPath(other))
	}
	return other, nil
}

// renewScript creates the folder with its parents, and the mode in $2. If it has no marker, the machine forgets that it
// has had one there, which would look like a missing disk.
var renewScript = `mkdir -p -- "$(dirname -- "$1")" && { [ -e "$1" ] || mkdir -m "$2" -- "$1"; } || exit; ` +
	`[ -e "$1/` + folder.MarkerPath + `" ] || resonate forget-folder -yes -- "$1" >/dev/null 2>&1; exit 0`

// Renew gives a disposable machine what it lacks to run a node: the program, and the folder for a sender with a mode.
func Renew(ctx context.Context, addr string, sender topdir.Mode) error {
	ctx = sshlogin.NewContext(ctx, nil)
	facts, err := Probe(ctx, addr)
	if err != nil {
		return err
	}
	if !facts.HasProgram {
		program, err := Program(facts.Platform)
		if err != nil {
			return fmt.Errorf("resonate is not installed there: %w", err)
		}
		if err := Copy(ctx, addr, program); err != nil {
			return fmt.Errorf("copy resonate there: %w; %s", err, CopyRemedy(err))
		}
	}
	_, err = Run(ctx, addr, renewScript, fmt.Sprintf("%o", sender.ForNew()))
	return err
}

// Run runs a script in a login of its own, and returns its output. See sshlogin.Address.Script.
func Run(ctx context.Context, addr, script string, args ...string) (string, error) {
	a, err := sshlogin.Parse(addr)
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, commandTime, errSilent)
	defer cancel()
	return login(ctx, a, a.Script(script, args...), nil, maxOutput)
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

// ask makes a request of a login that later ones can share, and returns the answer.
func ask(ctx context.Context, r sshlogin.Request) (string, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, commandTime, errSilent)
	defer cancel()
	conn, err := sshlogin.Open(ctx, r)
	if err != nil {
		return "", loginError{err}
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	out := output{limit: maxAnswer}
	_, err = io.Copy(&out, conn)
	switch exit, exited := errors.AsType[*process.ExitError](err); {
	case ctx.Err() != nil:
		return "", loginError{context.Cause(ctx)}
	case errors.Is(err, ErrEndless):
		return "", loginError{err}
	case err == nil, exited && exit.Code == 0:
		return out.text.String(), nil
	case !exited:
		return "", err
	case exit.Code == exitSSH:
		return "", loginError{errors.New(exit.Reason)}
	default:
		return "", errors.New(strings.TrimPrefix(exit.Reason, "resonate: "))
	}
}

var errSilent = fmt.Errorf("the login has not answered for %v", commandTime)

// LoggedIn reports whether an error is that of a command on the other machine, and not of ssh.
func LoggedIn(err error) bool {
	exit, exited := errors.AsType[*process.ExitError](err)
	return exited && exit.Code != exitSSH
}

// A loginError means that ssh itself has failed, so that nothing has run there.
type loginError struct{ error }

func (e loginError) Unwrap() error { return e.error }

// exitSSH is the exit code of ssh for its own errors.
const exitSSH = 255

// login runs a command of the login shell, and returns its output of at most limit bytes. It has no time limit, but ssh
// gives up on a machine that stops answering.
func login(ctx context.Context, a sshlogin.Address, command string, input []byte, limit int) (printed string, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	err = sshlogin.WithAnySSH(func() error {
		cmd, err := a.Command(ctx, command, "-o", "ServerAliveInterval=10")
		if err != nil {
			return err
		}
		out := output{limit: limit, refused: cancel}
		var words sshconn.Tail
		cmd.Stdin, cmd.Stdout, cmd.Stderr = bytes.NewReader(input), &out, &words
		cmd.WaitDelay = time.Second / 4 // a master for shared connections may keep the pipes open
		switch err := cmd.Run(); {
		case errors.Is(context.Cause(ctx), ErrEndless):
			return ErrEndless
		case err == nil || errors.Is(err, exec.ErrWaitDelay):
			printed = out.text.String()
			return nil
		case ctx.Err() != nil:
			return context.Cause(ctx)
		default:
			return errors.New(cmp.Or(words.Reason(), cmd.Args[0]+": "+err.Error()))
		}
	})
	return printed, err
}

// The most bytes that a login may print.
const (
	maxAnswer = 1 << 20  // for a script of this package, with the greetings of login scripts
	maxOutput = 64 << 20 // for Run; it allows for a long list of held changes
)

// ErrEndless means that a login has printed more than any answer can have.
var ErrEndless = errors.New("the login prints without end, instead of running the command that it is given")

// An output collects what a login prints, and fails beyond a limit.
type output struct {
	text    strings.Builder
	limit   int
	refused func(error) // may be nil
}

func (o *output) Write(p []byte) (int, error) {
	if o.text.Len()+len(p) <= o.limit {
		return o.text.Write(p)
	}
	if o.refused != nil {
		o.refused(ErrEndless)
	}
	return 0, ErrEndless
}
