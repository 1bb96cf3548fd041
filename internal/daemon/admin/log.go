package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"resonate/internal/daemon/runner"
	"resonate/internal/daemon/service"
	"resonate/internal/ui/locate"
	"resonate/internal/ui/web"
	"resonate/pkg/fs/durable"
)

// HostLogPath returns the log of a host that systemd does not run.
func (m *Manager) HostLogPath() string { return filepath.Join(m.homes.Store().Dir(), "host.log") }

func removeLogs(path string) {
	for _, p := range []string{path, path + ".old", filepath.Dir(path)} {
		_ = os.Remove(p) // the files may be missing, and the directory may have other logs
	}
}

// Log implements web.Manager.
func (m *Manager) Log(ctx context.Context, path string, lines int) (web.Log, error) {
	top, err := m.known(path)
	if err != nil {
		return web.Log{}, err
	}
	file, configured := m.homes.FileOf(top, m.env("HOME"))
	elsewhere := web.Log{Lines: []string{}, Note: "This folder was started by a command, and its log goes to that command's " +
		"output. To see the log here, stop the folder and start it on this page."}
	if !configured {
		return elsewhere, nil
	}
	if m.homes.IsHosted(file.Name) {
		return m.HostLog(ctx, file.Name, lines)
	}
	if unit, ok := service.Installed(m.homes.Config, file.Name); ok {
		return journal(ctx, unit, lines), nil
	}
	found, err := Tail(m.homes.LogPath(file), lines)
	if errors.Is(err, fs.ErrNotExist) || logsElsewhere(ctx, top, m.homes.LogPath(file)) {
		return elsewhere, nil
	}
	return web.Log{Lines: found}, err
}

// hostLines is how many of the host's last lines are searched for those of a folder.
const hostLines = 10000

// HostLog returns the host's last lines about the configuration with that name, or with "" about anything.
func (m *Manager) HostLog(ctx context.Context, name string, lines int) (log web.Log, err error) {
	if st, stopped := m.host().Status(ctx); st.Managed || stopped != nil && service.Enabled(m.homes.Config, service.Host.File()) {
		log = journal(ctx, service.Host.File(), hostLines)
	} else if log.Lines, err = Tail(m.HostLogPath(), hostLines); errors.Is(err, fs.ErrNotExist) {
		return web.Log{Lines: []string{}, Note: "The host was started by a command, and its log goes to that command's output."}, nil
	}
	if name != "" {
		about := regexp.MustCompile(LogPattern(name))
		log.Lines = slices.DeleteFunc(log.Lines, func(line string) bool { return !about.MatchString(line) })
	}
	log.Lines = log.Lines[max(0, len(log.Lines)-lines):]
	return log, err
}

// LogPattern returns a regular expression for the host's lines, text or JSON, about the configuration with that name.
func LogPattern(name string) string {
	return `[ "]` + runner.LogKey + `(="?|":")` + regexp.QuoteMeta(strings.ToValidUTF8(name, "")) + `("| |$)`
}

// logsElsewhere reports whether the folder's daemon is known to write to another file than log.
func logsElsewhere(ctx context.Context, top, log string) bool {
	st, err := locate.Status(ctx, top)
	return err == nil && (st.LogFile == "" || locate.RealPath(st.LogFile) != locate.RealPath(log))
}

// journal returns the last lines that a unit has logged.
func journal(ctx context.Context, unit string, lines int) web.Log {
	args := append(service.Journal(unit, false), "--no-pager", "--quiet", "--output=cat", "--lines="+strconv.Itoa(lines))
	out, _ := exec.CommandContext(ctx, args[0], args[1:]...).Output() // the note covers every failure
	log := web.Log{Lines: lastLines(string(out), lines)}
	if len(log.Lines) == 0 {
		log.Note = "The journal has no entries for " + unit + " that you may read. The group systemd-journal gives access."
	}
	return log
}

// Tail returns at most n lines from the end of a file.
func Tail(path string, n int) ([]string, error) {
	f, err := durable.OpenFile(path, os.O_RDONLY, 0)
	if err != nil {
		return nil, fmt.Errorf("read the log: %w", err)
	}
	defer f.Close()
	_, short := f.Seek(-service.LogSize, io.SeekEnd) // fails if the file is shorter
	data, err := io.ReadAll(io.LimitReader(f, service.LogSize))
	if err != nil {
		return nil, fmt.Errorf("read the log: %w", err)
	}
	text := string(data)
	if short == nil {
		_, text, _ = strings.Cut(text, "\n") // the first line is incomplete
	}
	return lastLines(text, n), nil
}

func lastLines(text string, n int) []string {
	lines := strings.FieldsFunc(text, func(r rune) bool { return r == '\n' })
	return lines[max(0, len(lines)-n):]
}
